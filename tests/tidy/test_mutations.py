"""The mutations of `make mutants`."""
import pathlib
import runpy

mutations_of = runpy.run_path(pathlib.Path(__file__).parents[1] / "sim/mutations.py")["mutations_of"]


def mutants(body):
    source = "{\n    " + body + "\n}"
    return ["".join(mutation.apply(source)[1:-1].split()) for mutation in mutations_of(source)]


def test_each_kind_is_made():
    assert mutants("if (a < b && f(c || d))\n        p->x = g(1,\n                 2);") == [
        "if(!(a<b&&f(c||d)))p->x=g(1,2);", "if(1&&f(c||d))p->x=g(1,2);", "if(a<b&&1)p->x=g(1,2);",
        "if(a<=b&&f(c||d))p->x=g(1,2);", "if(a<b&&f(c||d))(void)0;"]
    assert mutants("if (a || b)\n        return;")[1:] == ["if(0||b)return;", "if(a||0)return;"]


def test_comments_texts_assertions_and_declarations_stay():
    assert mutants('/* if (a < b) */\n    verify(a < b);\n    char *text = "a < b";\n    int x = y << 1;\n    mem_free(p);') == []
