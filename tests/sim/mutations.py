"""Mechanical mutations of C source that clang-format has laid out."""
import dataclasses
import re

NOT_CODE = re.compile(r"""/\*.*?\*/|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|^#(?:\\\n|[^\n])*""", re.S | re.M)
# Changing an assertion, a message or a release of memory is not what seeds are there to notice.
IGNORED_CALL = re.compile(r"\b(verify|implies|_Static_assert|log_event|mark_if|mark_reached|buf_printf|\w*_free)\(")
STATEMENT = re.compile(r"^ +((?!(?:if|for|while|switch|return|list_each\w*)\b)[*a-z_][\w.>\[\]-]*(?:\(|\+\+|--| [-+|&]?= ))", re.M)
OTHER_BOUND = {"<": "<=", "<=": "<", ">": ">=", ">=": ">"}


@dataclasses.dataclass(frozen=True)
class Mutation:
    kind: str
    begin: int
    end: int
    replacement: str

    def apply(self, source):
        return source[:self.begin] + self.replacement + source[self.end:]

    def place(self, source):
        """The line and the column."""
        return source.count("\n", 0, self.begin) + 1, self.begin - source.rfind("\n", 0, self.begin)


def find_outside_brackets(code, at, wanted):
    """The position of the first of `wanted` from `at` on that is in no bracket which opens after `at`."""
    depth = 0
    while at < len(code) and (depth > 0 or not code.startswith(wanted, at)):
        depth += (code[at] in "([{") - (code[at] in ")]}")
        at += 1
    return at


def blank(text):
    return re.sub(r"[^\n]", " ", text)


def code_of(source):
    """The source with spaces in the place of what is not mutated."""
    code = NOT_CODE.sub(lambda match: blank(match[0]), source)
    while match := IGNORED_CALL.search(code):
        end = find_outside_brackets(code, match.end(), ")") + 1
        code = code[:match.start()] + blank(code[match.start():end]) + code[end:]
    return code


def of_conditions(source, code):
    for match in re.finditer(r"\bif \(", code):
        begin, end = match.end(), find_outside_brackets(code, match.end(), ")")
        yield Mutation("negated", begin, end, f"!({source[begin:end]})")

        at = begin
        while at < end:
            stop = find_outside_brackets(code, at, ("&&", "||", ")"))
            if "has_bug" not in code[at:stop]:
                yield Mutation("dropped", at, stop, " 1 " if "&&" in (code[at - 2:at], code[stop:stop + 2]) else " 0 ")
            at = stop + 2


def of_bounds(code):
    for match in re.finditer(r"(?<= )[<>]=?(?=\s)", code):
        yield Mutation("bound", match.start(), match.end(), OTHER_BOUND[match[0]])


def of_statements(code):
    for match in STATEMENT.finditer(code):
        begin = match.start(1)
        end = find_outside_brackets(code, begin, (";", ")", "}"))
        if code[:begin].rstrip().endswith((";", "{", "}", ")", "else")) and code[end:end + 1] == ";":
            yield Mutation("removed", begin, end, "(void)0")


def mutations_of(source):
    code = code_of(source)
    return [*of_conditions(source, code), *of_bounds(code), *of_statements(code)]
