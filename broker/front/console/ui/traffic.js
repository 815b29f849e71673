// The charts of throughput and latency, for the cluster or for one broker.
import { h } from "../lib/dom.js";
import { byteRate, duration, rate } from "../lib/format.js";
import { chart } from "./chart.js";

/**
 * @param {Api.Sample[]} history
 * @param {number} brokers How many should have contributed to each sample.
 */
function timesOf(history, brokers) {
    return { times: history.map(sample => sample.atMs), incomplete: history.map(sample => sample.brokers < brokers) };
}

/**
 * @param {Api.Sample[]} history
 * @param {number} brokers
 * @param {number[]} [range]
 */
export function recordsChart(history, brokers, range) {
    return chart({
        title: "Messages", ...timesOf(history, brokers), format: rate, range,
        series: [{ label: "In", values: history.map(sample => sample.recordsInPerSec) }],
    });
}

/** @param {Api.Sample[]} history */
export function trafficCharts(history, brokers = 1) {
    const axis = timesOf(history, brokers);
    return h("div.charts", null,
        recordsChart(history, brokers),
        chart({
            title: "Throughput", ...axis, format: byteRate, base: 1024,
            series: [
                { label: "In", values: history.map(sample => sample.bytesInPerSec) },
                { label: "Out", values: history.map(sample => sample.bytesOutPerSec) },
            ],
        }),
        chart({
            title: "Produce latency", ...axis, format: duration,
            series: [
                { label: "p50", values: history.map(sample => sample.produceP50Ms) },
                { label: "p99", values: history.map(sample => sample.produceP99Ms) },
            ],
        }));
}
