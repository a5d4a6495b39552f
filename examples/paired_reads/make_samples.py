"""Writes a random reference, paired reads from it, and a sheet in which every second sample has two lanes."""

import argparse
import csv
import random
from pathlib import Path

PAIRS = 20
READ_LENGTH = 50
REFERENCE = "".join(random.Random(0).choices("ACGT", k=2000))


def write_reads(path: Path) -> None:
    """A file of this name always gets the same reads. About half of them have one wrong or unknown base."""
    generator = random.Random(path.name)
    with path.open("w") as file:
        for number in range(PAIRS):
            start = generator.randrange(len(REFERENCE) - READ_LENGTH)
            bases = list(REFERENCE[start : start + READ_LENGTH])
            if generator.choice([True, False]):
                bases[generator.randrange(READ_LENGTH)] = generator.choice("ACGTN")
            file.write(f"@read{number}\n{''.join(bases)}\n+\n{'I' * READ_LENGTH}\n")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("count", type=int)
    arguments = parser.parse_args()
    arguments.folder.mkdir(parents=True, exist_ok=True)
    (arguments.folder / "reference.fa").write_text(f">random\n{REFERENCE}\n")
    with (arguments.folder / "sheet.csv").open("w", newline="") as file:
        sheet = csv.writer(file, lineterminator="\n")
        sheet.writerow(["sample", "group", "lane", "r1", "r2"])
        for number in range(1, arguments.count + 1):
            sample = f"S{number:03}"
            for lane in (1,) if number % 2 else (1, 2):
                names = [f"{sample}_L{lane}_R{mate}.fastq" for mate in (1, 2)]
                for name in names:
                    write_reads(arguments.folder / name)
                sheet.writerow([sample, "treated" if number % 3 else "control", lane, *names])


if __name__ == "__main__":
    main()
