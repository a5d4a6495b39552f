"""Writes random paired reads, and a sheet that lists the newest sample first. A sample always gets the same reads."""

import argparse
import csv
import random
from pathlib import Path

PAIRS = 20
READ_LENGTH = 50


def write_reads(path: Path) -> None:
    generator = random.Random(path.name)
    with path.open("w") as file:
        for number in range(PAIRS):
            bases = "".join(generator.choices("ACGTN", weights=[100, 100, 100, 100, 1], k=READ_LENGTH))
            file.write(f"@read{number}\n{bases}\n+\n{'I' * READ_LENGTH}\n")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("count", type=int)
    arguments = parser.parse_args()
    arguments.folder.mkdir(parents=True, exist_ok=True)
    with (arguments.folder / "sheet.csv").open("w", newline="") as file:
        sheet = csv.writer(file)
        sheet.writerow(["sample", "group", "r1", "r2"])
        for number in range(arguments.count, 0, -1):
            sample = f"S{number:03}"
            names = [f"{sample}_R{mate}.fastq" for mate in (1, 2)]
            for name in names:
                write_reads(arguments.folder / name)
            sheet.writerow([sample, "treated" if number % 2 else "control", *names])


if __name__ == "__main__":
    main()
