"""The cases of tests/unit/security/kerberos_rules.tsv: chosen ones, then ones drawn from the grammar with a fixed seed."""
import random
import urllib.parse

CHOSEN = [
    "DEFAULT", "", "DEFAULT,", "default", "DEFAULT/L", "RULE:[:$1]", "RULE:[4294967297:$1]", "RULE:[1:$1", "RULE:[1:$1](a",
    "RULE:[1:$1]((a|b).*)", "RULE:[1:$1](a{1,9})", "RULE:[1:$1]s/a/b", "RULE:[1:$1]s/(/b/", "RULE:[1:$1]/LU", "RULE:[1:$1]g",
    "RULE:[1:$1]s/a/b//g", "RULE:[1:$4294967297],DEFAULT", "RULE:[1:]", "RULE:[1:$1]()", " RULE:[01:$01]L ,  DEFAULT ",
]
NAMES = ["alice@A.COM", "Alice@B.COM", "kafka/Host.a.com@A.COM", "app/admin@B.COM", "App.Straße@A.COM", "a$1b@A.COM",
         "banana@B.COM", "ÉVA/x@A.COM"]
ODD_NAMES = ["plain", "a/b", "a/b/c@A.COM", "a@b@A.COM", "a@A.COM/x", "@A.COM", "a/@A.COM", "a@", "a@a.com"]
FORMATS = ["$1", "$1", "$1@$0", "$1@$0", "$1.$0", "$1_$2", "$2", "$1/$2@$0", "x$1$1", "$", "$3"]
FILTERS = ["", "", "", "(.*)", r"(.*@A\.COM)", "(.*B.COM)", "([aA].*)", "(kafka.*|app.*)", "(a)"]
SUBSTITUTIONS = ["", "", "s/@.*//", "s/@.*//", "s/a/o/", "s/a/o/g", "s/(.)(.*)/$2$1/", "s/x*/-/g", "s/(?<n>[a-c])/<${n}>/g",
                 "s/a/$2/", r"s/[.@]/\$/g", "s/^.*$/$0$0/g", "s/(n)|(l)/$12/g", "s/q/\\/"]
ENDINGS = ["", "", "/", "/L", "/U", "L", "U"]


def draw_rule(draw):
    if draw.random() < 0.2:
        return "DEFAULT"
    return f"RULE:[{draw.choice('1122')}:{draw.choice(FORMATS)}]" + "".join(map(draw.choice, (FILTERS, SUBSTITUTIONS, ENDINGS)))


def cases():
    draw = random.Random(1)
    chosen = [(rules, NAMES[0]) for rules in CHOSEN] + [(rules, name) for rules in ("DEFAULT", "RULE:[2:$1$2]") for name in ODD_NAMES]
    return chosen + [(",".join(draw_rule(draw) for _ in range(draw.randint(1, 3))), draw.choice(NAMES)) for _ in range(400)]


def table(run):
    """The table's rows. `run` gives its text to KerberosRules.java and returns the output."""
    lines = ["\t".join(case) for case in cases()]
    results = run("".join(urllib.parse.quote(line) + "\n" for line in lines)).split()
    return [f"{line}\t{urllib.parse.unquote_plus(result)}" for line, result in zip(lines, results, strict=True)]
