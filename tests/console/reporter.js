// Reports the results of `node --test` as the other suites do: the failures, then "N passed, N failed".
export default async function* report(events) {
    let passed = 0;
    let failed = 0;
    for await (const { type, data } of events) {
        if (type === "test:stderr" || type === "test:stdout") {
            yield data.message;
        } else if (type === "test:pass" && !data.skip) {
            passed++;
            yield `ok      ${data.name} (${(data.details.duration_ms / 1000).toFixed(1)} s)\n`;
        } else if (type === "test:fail") {
            failed++;
            const error = data.details.error.cause ?? data.details.error;
            yield `FAILED  ${data.name}\n${error.stack ?? error}\n`;
        }
    }
    yield `${passed} passed, ${failed} failed\n`;
}
