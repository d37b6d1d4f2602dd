// Collects the figures of all rounds, and prints a table with a column for each server.

const format = (value) => value.toLocaleString('en', { maximumFractionDigits: value < 100 ? 1 : 0 });

/** Formats the median, and the range if there are several values. */
function summary(values) {
  if (values.length === 0) return '';
  const sorted = values.toSorted((a, b) => a - b);
  const median = format((sorted[(sorted.length - 1) >> 1] + sorted[sorted.length >> 1]) / 2);
  return sorted.length === 1 ? median : `${median} (${format(sorted[0])} to ${format(sorted.at(-1))})`;
}

export class Results {
  /** @type {{ row: string, server: string, value: number }[]} */
  #figures = [];

  add(load, server, figures) {
    for (const [title, value] of Object.entries(figures))
      this.#figures.push({ row: `${load} | ${title}`, server, value });
    console.error(`${load}, ${server}: ${Object.values(figures).map(format).join('; ')}`);
  }

  print() {
    const servers = [...new Set(this.#figures.map(({ server }) => server))];
    console.log(`| load | figure | ${servers.join(' | ')} |\n|---|---|${'---:|'.repeat(servers.length)}`);
    for (const row of new Set(this.#figures.map((figure) => figure.row))) {
      const values = (server) =>
        this.#figures.filter((one) => one.row === row && one.server === server).map(({ value }) => value);
      console.log(`| ${row} | ${servers.map((server) => summary(values(server))).join(' | ')} |`);
    }
  }
}
