// Reads this machine's IPv4 filter tables from `nft list ruleset` and iptables-save(8), as rules in the words of nft(8).

/** A chain in which packets begin. */
export interface BaseChain {
  readonly chain: string;
  readonly acceptsRest: boolean;
}

export interface FilterTable {
  /** The program that edits it. */
  readonly program: 'nft' | 'iptables' | 'iptables-legacy';
  /** Its family and name, such as `inet filter`. */
  readonly name: string;
  readonly chains: ReadonlyMap<string, readonly string[]>;
  readonly inputs: readonly BaseChain[];
  readonly outputs: readonly BaseChain[];
}

export interface FirewallListings {
  readonly nftables?: string | undefined;
  /** The output of `iptables-nft-save`. */
  readonly iptables?: string | undefined;
  /** The output of `iptables-legacy-save`. */
  readonly legacy?: string | undefined;
}

export function parseFilterTables({ nftables = '', iptables = '', legacy = '' }: FirewallListings): FilterTable[] {
  const saved = parseIptables('iptables', iptables);
  // nft lists that table too, but cannot show all of its matches.
  const native = parseNftables(nftables).filter(({ name }) => name !== saved[0]?.name);
  return [...native, ...saved, ...parseIptables('iptables-legacy', legacy)];
}

function parseNftables(listing: string): FilterTable[] {
  return [...listing.matchAll(/^table ((?:ip|inet) \S+) \{(.*?)^\}/gms)].flatMap(([, name = '', body = '']) => {
    if (/^\tflags .*dormant/m.test(body)) return [];
    const blocks = (kind: string): (readonly [string, string])[] =>
      [...body.matchAll(new RegExp(`^\\t${kind} (\\S+) \\{(.*?)^\\t\\}`, 'gms'))].map(([, key = '', text = '']) => [
        key,
        text,
      ]);
    const sets = new Map(blocks('(?:set|map)'));
    const elements = (set: string): string => /elements = (\{[^}]*\})/.exec(sets.get(set) ?? '')?.[1] ?? '{ }';
    const rules = (text: string): readonly string[] =>
      text
        .split('\n')
        .map((rule) => rule.replace(/ comment ".*"$/, '').replace(/@([\w-]+)/g, (_, set) => elements(set)))
        .flatMap((rule) => expandVerdictMap(withPortRanges(rule.replace(/\s+/g, ' ').trim())));
    const chains = blocks('chain');
    const hooked = (hook: string): readonly BaseChain[] =>
      chains
        .filter(([, text]) => text.includes(`type filter hook ${hook} `))
        .map(([chain, text]) => ({ chain, acceptsRest: !text.includes('policy drop;') }));
    return {
      program: 'nft',
      name,
      chains: new Map(chains.map(([chain, text]) => [chain, rules(text)])),
      inputs: hooked('input'),
      outputs: hooked('output'),
    };
  });
}

/** Writes a comparison such as `dport < 1024` as a range. */
function withPortRanges(rule: string): string {
  return rule.replace(/\b([sd]port) ([<>])(=?) (\d+)/g, (_, selector, sign, equal, port) => {
    const gap = equal === '' ? 1 : 0;
    return `${selector} ${sign === '<' ? `0-${Number(port) - gap}` : `${Number(port) + gap}-65535`}`;
  });
}

/** Makes one rule of each `KEY : VERDICT`. */
function expandVerdictMap(rule: string): readonly string[] {
  const [, selector, entries] = /^(.*) vmap \{ (.*) \}$/.exec(rule) ?? [];
  return entries?.split(', ').map((entry) => `${selector} ${entry.replace(' : ', ' ')}`) ?? [rule];
}

function parseIptables(program: FilterTable['program'], listing: string): FilterTable[] {
  const body = /^\*filter$(.*?)^COMMIT$/ms.exec(listing)?.[1];
  if (body === undefined) return [];
  const chains = new Map(body.matchAll(/^:(\S+)/gm).map(([, name = '']): [string, string[]] => [name, []]));
  for (const [, chain = '', rule = ''] of body.matchAll(/^-A (\S+)( .*)/gm)) chains.get(chain)?.push(translate(rule));
  const base = (chain: string) => [{ chain, acceptsRest: !body.includes(`\n:${chain} DROP `) }];
  return [{ program, name: 'ip filter', chains, inputs: base('INPUT'), outputs: base('OUTPUT') }];
}

const selectorsByOption = new Map([
  ['-i', 'iifname'],
  ['-o', 'oifname'],
  ['-s', 'ip saddr'],
  ['-d', 'ip daddr'],
  ['-p', 'meta l4proto'],
  ['--dport', 'th dport'],
  ['--dports', 'th dport'],
  ['--sport', 'th sport'],
  ['--sports', 'th sport'],
  ['--state', 'ct state'],
  ['--ctstate', 'ct state'],
  ['--dst-type', 'fib daddr type'],
]);

/** Options that have no translation stay as they are. */
function translate(rule: string): string {
  return rule
    .replace(/ --comment (?:"(?:\\.|[^"\\])*"|\S+)| -m \S+/g, '')
    .replace(/ -j (ACCEPT|DROP|REJECT|RETURN)(?: .*)?$/, (_, verdict: string) => ` ${verdict.toLowerCase()}`)
    .replace(' -j ', ' jump ')
    .replace(' -g ', ' goto ')
    .replace(/( !)? (-\S+) (\S+)/g, (all, not: string | undefined, option: string, value: string) => {
      const selector = selectorsByOption.get(option);
      const values =
        option === '-i' || option === '-o' ? value.replace(/\+$/, '*') : value.toLowerCase().replaceAll(':', '-');
      return selector === undefined ? all : ` ${selector}${not === undefined ? '' : ' !='} ${values}`;
    })
    .trim();
}
