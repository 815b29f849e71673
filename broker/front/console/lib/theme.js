// Light or dark: the system's choice, until the user makes another.
import { redraw } from "./redraw.js";

const THEME_KEY = "cairn.theme";

export function applyTheme() {
    document.documentElement.style.colorScheme = localStorage.getItem(THEME_KEY) ?? "";
}

function systemTheme() {
    return matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
}

export function otherTheme() {
    return (localStorage.getItem(THEME_KEY) ?? systemTheme()) === "dark" ? "light" : "dark";
}

export function switchTheme() {
    const theme = otherTheme();
    if (theme === systemTheme()) {
        localStorage.removeItem(THEME_KEY);
    } else {
        localStorage.setItem(THEME_KEY, theme);
    }
    applyTheme();
    redraw();
}
