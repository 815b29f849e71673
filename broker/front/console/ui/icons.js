// Line icons on a grid of 16 by 16.
import { h } from "../lib/dom.js";

const PATHS = {
    overview: "M2 2h5v6H2zM9 2h5v3H9zM9 7h5v7H9zM2 10h5v4H2z",
    brokers: "M2 2.5h12v4.5H2zM2 9h12v4.5H2zM4.5 4.75h.5M4.5 11.25h.5",
    topics: "M8 2 2 5l6 3 6-3zM2 8l6 3 6-3M2 11l6 3 6-3",
    groups: "M6 7.5a2.3 2.3 0 1 0 0-4.6 2.3 2.3 0 0 0 0 4.6zM1.5 13.5a4.5 4 0 0 1 9 0M10.5 3a2.3 2.3 0 0 1 0 4.4M12.3 10a4 4 0 0 1 2.2 3.5",
    schemas: "M6 2.5c-1.4 0-2 .6-2 2V6c0 1.2-.7 2-2 2 1.3 0 2 .8 2 2v1.5c0 1.4.6 2 2 2M10 2.5c1.4 0 2 .6 2 2V6c0 1.2.7 2 2 2-1.3 0-2 .8-2 2v1.5c0 1.4-.6 2-2 2",
    failovers: "M1.5 8.5h3l2-5.5 3 10 2-4.5h3",
    connections: "M6 2v3M10 2v3M4 5h8v2.5a4 4 0 0 1-8 0zM8 11.5V14",
    doctor: "M6 2h4v4h4v4h-4v4H6v-4H2V6h4z",
    balancer: "M8 2v12M5 14h6M3.5 4h9M3.5 4l-2 5a2 1.5 0 0 0 4 0zM12.5 4l-2 5a2 1.5 0 0 0 4 0z",
    reassignments: "M2 5h11l-2.5-2.5M14 11H3l2.5 2.5",
    mirrors: "M5.5 5.5H14V14H5.5zM10.5 3V2H2v8.5h1",
    tables: "M2 3h12v10H2zM2 6.5h12M6.5 3v10",
    tiers: "M4.5 12.5a3 3 0 0 1-.3-6 4 4 0 0 1 7.7.500 2.8 2.8 0 0 1-.4 5.5z",
    backup: "M2 2.5h12v3H2zM3 5.5v8h10v-8M6.5 8.5h3",
    acls: "M8 1.8 2.8 3.7v4c0 3 2 5.3 5.2 6.5 3.2-1.2 5.2-3.5 5.2-6.5v-4z",
    users: "M8 7.5a2.7 2.7 0 1 0 0-5.4 2.7 2.7 0 0 0 0 5.4zM3 14a5 4.3 0 0 1 10 0",
    quotas: "M3.2 13a6.2 6.2 0 1 1 9.6 0zM8 9.5l2.5-3.5",
    light: "M8 10.8a2.8 2.8 0 1 0 0-5.6 2.8 2.8 0 0 0 0 5.6zM8 1.2v1.3M8 13.5v1.3M1.2 8h1.3M13.5 8h1.3M3.2 3.2l.9.9M11.9 11.9l.9.9M3.2 12.8l.9-.9M11.9 4.1l.9-.9",
    dark: "M13.5 9.5A5.8 5.8 0 0 1 6.5 2.5a5.8 5.8 0 1 0 7 7z",
    menu: "M2 4h12M2 8h12M2 12h12",
    plus: "M8 3v10M3 8h10",
    chevron: "M6 4l4 4-4 4",
    logout: "M6 2.5H3v11h3M7 8h7l-2.5-2.5M14 8l-2.5 2.5",
    good: "M8 14.3A6.3 6.3 0 1 0 8 1.7a6.3 6.3 0 0 0 0 12.6zM5.3 8.2l1.9 1.9 3.5-3.9",
    warn: "M8 2 1.5 13.5h13zM8 6.5v3M8 11.5v.1",
    bad: "M8 14.3A6.3 6.3 0 1 0 8 1.7a6.3 6.3 0 0 0 0 12.6zM8 4.8v3.7M8 11v.1",
    info: "M8 14.3A6.3 6.3 0 1 0 8 1.7a6.3 6.3 0 0 0 0 12.6zM8 7.5v3.7M8 5v.1",
};

/** @typedef {keyof typeof PATHS} Icon */

/** @param {Icon} name */
export function icon(name) {
    return h("svg.icon", { viewBox: "0 0 16 16", "aria-hidden": true }, h("path", { d: PATHS[name] }));
}

export function logo() {
    return h("img.logo", { src: "icon.svg", alt: "", width: 24, height: 24 });
}
