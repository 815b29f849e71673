// Prints TypeScript declarations for the OpenAPI files, so that tsc checks the console against the API.
import { readFileSync, readdirSync } from "node:fs";

const FOLDER = new URL("../../broker/front/http/openapi/", import.meta.url);
const METHODS = ["get", "post", "put", "patch", "delete"];
const files = readdirSync(FOLDER).filter(name => name.endsWith(".json"))
    .map(name => JSON.parse(readFileSync(new URL(name, FOLDER), "utf8")));
const merged = part => Object.assign({}, ...files.map(file => ({ ...file[part], ...file.components?.[part] })));

/** Follows a reference to a shared parameter or response. */
function resolved(item) {
    const [part, name] = item?.$ref?.split("/").slice(-2) ?? [];
    return name ? merged(part)[name] : item;
}

function objectType({ properties = {}, required = [], additionalProperties }) {
    const members = Object.entries(properties)
        .map(([name, schema]) => `${JSON.stringify(name)}${required.includes(name) ? "" : "?"}: ${typeOf(schema)}`);
    return typeof additionalProperties === "object" ? `{[name: string]: ${typeOf(additionalProperties)}}` : `{${members.join("; ")}}`;
}

function plainType(schema) {
    const alternatives = schema.oneOf ?? schema.anyOf;
    if (schema.$ref) {
        return `Api.${schema.$ref.split("/").pop()}`;
    }
    if (schema.enum) {
        return schema.enum.map(value => JSON.stringify(value)).join(" | ");
    }
    if (!schema.properties && (alternatives || schema.allOf)) {
        return (alternatives ?? schema.allOf).map(typeOf).join(alternatives ? " | " : " & ");
    }
    switch (schema.type) {
    case "object": return objectType(schema);
    case "array": return `${typeOf(schema.items)}[]`;
    case "integer": return "number";
    default: return schema.type ?? "unknown";
    }
}

function typeOf(schema) {
    return schema ? `(${plainType(schema)}${schema.nullable ? " | null" : ""})` : "undefined";
}

function routeType(operation, shared) {
    const json = message => typeOf(resolved(message)?.content?.["application/json"]?.schema);
    const parameters = [...shared, ...operation.parameters ?? []].map(resolved);
    const params = objectType({
        properties: Object.fromEntries(parameters.map(parameter => [parameter.name, parameter.schema])),
        required: parameters.filter(parameter => parameter.required).map(parameter => parameter.name),
    });
    const [, success] = Object.entries(operation.responses).find(([status]) => status.startsWith("2"));
    return `{params: ${params}; body: ${json(operation.requestBody)}; response: ${json(success)}}`;
}

console.log("declare namespace Api {");
for (const [name, schema] of Object.entries(merged("schemas"))) {
    console.log(`type ${name} = ${typeOf(schema)};`);
}
console.log("interface Routes {");
for (const [path, item] of Object.entries(merged("paths"))) {
    for (const method of METHODS.filter(name => item[name])) {
        console.log(`"${method.toUpperCase()} ${path}": ${routeType(item[method], item.parameters ?? [])};`);
    }
}
console.log("}}");
