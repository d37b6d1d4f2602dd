"""Writes a library of random proteins, and eight batches of them to search for."""

import os
from pathlib import Path
from random import Random

choose = Random(0).choices
proteins = ["".join(choose("GAVLIPFWMSTCYNQDEKRH", k=250)) for _ in range(24_000)]


def write(name, sequences):
    Path(f"{name}.fasta").write_text("".join(f">{name}-{index}\n{one}\n" for index, one in enumerate(sequences)))


write("library", proteins)
for batch in range(1, 9):
    write(f"batch{batch}", proteins[batch :: 2000 // int(os.environ["TIMES"])])
