"""One curve from `skein accuracy --csv results.csv`: python3 curve.py results.csv fixed curve.png"""
import csv
import sys

import matplotlib.pyplot as plt

table, detector, picture = sys.argv[1:]
with open(table, newline="", encoding="utf-8") as file:
    rows = [row for row in csv.DictReader(file) if row["detector"] == detector and row["engine"] == "A"]
if not rows:
    sys.exit(f"{table} has no replayed results of {detector}")

# The rows of one curve differ in nothing but the threshold: take those of the first case and settings.
same = [name for name in rows[0] if name == "scenario" or name.startswith(("parameters.", "settings."))]
curve = [row for row in rows if all(row[name] == rows[0][name] for name in same)]
column = lambda name: [float(row[name]) for row in curve]

plt.fill_between(column("tdMeanMs"), column("mistakesLower95"), column("mistakesUpper95"), alpha=0.2)
plt.plot(column("tdMeanMs"), column("mistakesPerNodeDay"), marker="o")
plt.yscale("log")
plt.xlabel("mean detection time (ms)")
plt.ylabel("false positives per day")
plt.title(f"{detector}, {rows[0]['scenario']} (skein {rows[0]['version']})")
plt.savefig(picture)
