// The findings of `cairn doctor`.
import { h } from "../lib/dom.js";
import { plural } from "../lib/format.js";
import { watch } from "../lib/watch.js";
import { icon } from "../ui/icons.js";
import { advice } from "../ui/kafka.js";
import { card, loaded, notice, pageHead, withCode } from "../ui/widgets.js";

export function doctorPage() {
    return [
        pageHead({ title: "Doctor", note: "Checks the cluster for problems and risky configs, and says what to do about them." }),
        loaded(watch("GET /v1/doctor"), ({ findings, notes, unchecked, brokers, topics }) => [
            notice(findings.length || unchecked.length ? "warn" : "good", h("strong", null, findings.length ? plural(findings.length, "problem") : "No problems"),
                ` found in ${plural(brokers, "broker")} and ${plural(topics, "topic")}${unchecked.length ? ", but not everything was checked" : ""}.`),
            findings.length > 0 && card({ title: "Problems" }, findings.map(({ finding, meaning, cure }) =>
                h("div.finding", { key: finding }, h("span.warn", null, icon("warn")), h("div", null,
                    h("h3", null, withCode(finding)), h("p.muted", null, withCode(meaning)), advice(cure, h("strong", null, "What to do: ")))))),
            unchecked.length > 0 && card({ title: "Not checked" }, unchecked.map(what =>
                h("div.finding", { key: what }, h("span.info", null, icon("info")), h("div", null, advice(what))))),
            notes.length > 0 && card({ title: "Notes" }, notes.map(note =>
                h("div.finding", { key: note }, h("span.info", null, icon("info")), h("div", null, advice(note))))),
        ]),
    ];
}
