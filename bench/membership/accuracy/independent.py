"""Checks `skein accuracy replay` against an independent evaluator that shares no code with it.

    python3 bench/membership/accuracy/independent.py [trace of one link with one clock; default: the recorded one of the package]

The detectors follow their papers. False positives are the gaps in the union of all trust intervals.
"""
import collections
import csv
import json
import math
import pathlib
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[3]
WINDOW = 1000


def skein(*words):
    command = ["node", ROOT / "dist/cli/main.js", "accuracy", *words]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def fixed(beats, interval, timeout, _):
    return [arrived + timeout for _, arrived in beats]


def chen(beats, interval, margin, _):
    window, total, deadlines = collections.deque(), 0.0, []
    for number, arrived in beats:
        window.append(arrived - interval * number)
        total += window[-1] - (window.popleft() if len(window) > WINDOW else 0)
        deadlines.append(total / len(window) + interval * (number + 1) + margin)
    return deadlines


def phi_akka(beats, interval, pause, settings):
    low, high = 0.0, 10.0  # How many deviations make a phi of 8, by Akka's approximation of the normal tail.
    for _ in range(60):
        y = (low + high) / 2
        low, high = (y, high) if math.log10(1 + math.exp(y * (1.5976 + 0.070566 * y * y))) < 8 else (low, y)
    gaps = collections.deque([0.75 * interval, 1.25 * interval])
    total, squares, deadlines = sum(gaps), sum(gap * gap for gap in gaps), []
    for i, (_, arrived) in enumerate(beats):
        if i > 0 and arrived < deadlines[-1]:
            gaps.append(arrived - beats[i - 1][1])
            oldest = gaps.popleft() if len(gaps) > WINDOW else 0
            total, squares = total + gaps[-1] - oldest, squares + gaps[-1] ** 2 - oldest**2
        mean = total / len(gaps)
        deviation = math.sqrt(max(0, squares / len(gaps) - mean * mean))
        deadlines.append(arrived + mean + pause + y * max(deviation, settings["minStdDeviationMs"]))
    return deadlines


def quality(sent, beats, deadlines):
    first = min(WINDOW, len(beats) // 10)
    begin, end = beats[first][1], beats[-1][1]
    trusted_until, gaps, detections = beats[0][1], [], []
    for i, ((number, arrived), deadline) in enumerate(zip(beats, deadlines)):
        is_last = i + 1 == len(beats)
        if deadline > arrived:
            if arrived > trusted_until:
                gaps.append((trusted_until, arrived))
            trusted_until = deadline
        else:
            trusted_until = min(trusted_until, arrived)
        if i >= first:
            crash_times = sent[number:] if is_last else sent[number : beats[i + 1][0]]
            detections += [max(0, trusted_until - time) for time in crash_times]
    if trusted_until < end:
        gaps.append((trusted_until, end))
    mistakes = sum(since >= begin for since, _ in gaps)
    mistaken = sum(max(0, until - max(since, begin)) for since, until in gaps)
    return {
        "mistakesPerNodeDay": mistakes * 86_400_000 / (end - begin),
        "tmMeanMs": mistaken / mistakes if mistakes else None,
        "tdMeanMs": sum(detections) / len(detections),
        "tdP99Ms": sorted(detections)[math.ceil(0.99 * len(detections)) - 1],
    }


def main():
    detectors = {"fixed": fixed, "chen": chen, "phi-akka": phi_akka}
    trace = sys.argv[1] if len(sys.argv) > 1 else ROOT / "examples/traces/loopback-100ms.trace.gz"
    with tempfile.TemporaryDirectory() as folder:
        skein("export", "--trace", trace, "--out", f"{folder}/beats.csv")
        with open(f"{folder}/beats.csv", newline="") as file:
            rows = list(csv.DictReader(file))
    if rows[-1]["link"] != "0":
        sys.exit("this evaluator takes one link")
    sent = [int(row["send_us"]) / 1000 for row in rows]
    beats = []
    for arrived, number in sorted((int(row["recv_us"]) / 1000, i) for i, row in enumerate(rows) if row["recv_us"]):
        if not beats or number > beats[-1][0]:
            beats.append((number, arrived))
    lines = skein("replay", "--trace", trace, "--one-clock", "--detectors", ",".join(detectors), "--json").splitlines()
    worst = collections.defaultdict(float)
    for result in map(json.loads, lines):
        name = result["detector"]
        deadlines = detectors[name](beats, float(rows[0]["interval_ms"]), result["threshold"], result.get("settings"))
        for figure, value in quality(sent, beats, deadlines).items():
            if value or result[figure]:
                difference = abs((value or 0) - (result[figure] or 0)) / (value or result[figure])
                worst[name, figure] = max(worst[name, figure], difference)
    print(f"{len(rows)} beats, {len(lines)} settings; the largest difference of each figure:")
    for (name, figure), difference in worst.items():
        print(f"{name:10}{figure:20}{100 * difference:8.3f} %")
    sys.exit(max(worst.values()) > 0.01)


main()
