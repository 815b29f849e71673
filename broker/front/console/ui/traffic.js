// The charts of throughput and latency, for the cluster or for one broker.
import { h } from "../lib/dom.js";
import { byteRate, duration, rate } from "../lib/format.js";
import { chart } from "./chart.js";

/**
 * @param {Api.Sample[]} history
 * @param {number[]} [range]
 */
export function recordsChart(history, range) {
    return chart({
        title: "Messages", times: history.map(sample => sample.atMs), format: rate, range,
        series: [{ label: "In", values: history.map(sample => sample.recordsInPerSec) }],
    });
}

/** @param {Api.Sample[]} history */
export function trafficCharts(history) {
    const times = history.map(sample => sample.atMs);
    return h("div.charts", null,
        recordsChart(history),
        chart({
            title: "Throughput", times, format: byteRate, base: 1024,
            series: [
                { label: "In", values: history.map(sample => sample.bytesInPerSec) },
                { label: "Out", values: history.map(sample => sample.bytesOutPerSec) },
            ],
        }),
        chart({
            title: "Produce latency", times, format: duration,
            series: [
                { label: "p50", values: history.map(sample => sample.produceP50Ms) },
                { label: "p99", values: history.map(sample => sample.produceP99Ms) },
            ],
        }));
}
