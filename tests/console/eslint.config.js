// Run from the top of the tree: see lint.sh.
import js from "@eslint/js";
import globals from "globals";

const PARSES_HTML = ["innerHTML", "outerHTML", "insertAdjacentHTML", "createContextualFragment", "srcdoc"];

export default [
    js.configs.recommended,
    {
        rules: {
            "complexity": ["error", 20],
            "curly": "error",
            "eqeqeq": "error",
            "indent": ["error", 4],
            "max-lines": ["error", 300],
            "max-lines-per-function": ["error", 50],
            "no-eval": "error",
            "no-implied-eval": "error",
            "no-new-func": "error",
            "no-restricted-properties": ["error", ...PARSES_HTML.map(property => ({ property, message: "Use h() of lib/dom.js." }))],
            "no-shadow": "error",
            "no-var": "error",
            "prefer-const": "error",
            "semi": "error",
        },
    },
    { files: ["broker/front/console/**"], languageOptions: { globals: globals.browser } },
    { files: ["tests/console/**"], languageOptions: { globals: { ...globals.node, ...globals.browser } } },
];
