// Sizes and times as the console writes them.
import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, compact, duration } from "../../broker/front/console/lib/format.js";

test("a number that rounds up to the next unit is written in that", () => {
    assert.deepEqual([0, 1023, 1024, 1048000, 1048575].map(bytes), ["0 B", "1023 B", "1 KiB", "1023 KiB", "1 MiB"]);
    assert.deepEqual([0.5, 999, 999.7, 999999].map(compact), ["0.5", "999", "1k", "1M"]);
    assert.deepEqual([0.25, 999.7, 59999, 3599999, 86399999, 604800000].map(duration), ["0.25 ms", "1 s", "1 min", "1 h", "1 d", "7 d"]);
});
