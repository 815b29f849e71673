// Why the registry finds a schema incompatible, for people.
import { h } from "../lib/dom.js";

/** @param {string} message In Confluent's form, where the differences are followed by the old version, its text and the level. */
function messageView(message) {
    const [, rule, description] = /^\{errorType:'(\w+)', description:'(.*)'\}$/s.exec(message) ?? [];
    const [, version] = /^\{oldSchemaVersion: (\d+)\}$/.exec(message) ?? [];
    if (rule) {
        return h("li", null, description, " ", h("code", null, rule));
    }
    return !/^\{(oldSchema|validateFields):/.test(message) && h("li", null, version ? `It was compared with version ${version}.` : message);
}

/** @param {Api.Compatibility} verdict */
export function differencesView({ messages }) {
    return h("ul", null, messages.map(messageView));
}
