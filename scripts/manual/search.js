// The search of the manual's site. assets.py bundles this worker, and puts it in the place of the theme's.
//
// The theme's worker uses lunr, and the versions of Debian 12 and 13 have no common way to tune it. It ranks the
// changelog above the guides, takes `batch: slurm` for its query language, and knows none of the words that people
// bring from other tools. Both versions exchange the same messages with their worker, though: the page sends the
// manual's sections once, and then each query.
//
// MiniSearch scores a section by BM25, in which a rare word counts more than a common one. Words in a heading count
// more, and so do words that follow each other as they do in the query, which finds the text of an error message.
// A section that lacks some of the query's words is still found, but further down.
import MiniSearch from 'minisearch';

const messageTypes = { setup: 0, ready: 1, query: 2, result: 3 };

/** Words of other tools and of everyday speech, and the manual's words for the same things. */
const synonyms = {
  client: ['node', 'pc'],
  computer: ['node', 'pc'],
  workstation: ['node', 'pc'],
  node: ['pc'],
  pc: ['node'],
  external: ['another'],
  existing: ['another'],
  student: ['pupil'],
  application: ['software', 'program'],
  chroot: ['image'],
  vnfs: ['image'],
  postscript: ['script'],
  delete: ['remove'],
  reboot: ['restart'],
  shutdown: ['power'],
  quickstart: ['quick'],
};

/** These words of a question say nothing about its subject. They count only as part of a phrase. */
const fillers = new Set(
  'a an and are can do does for how i in is it my of on the to use what when where why with'.split(' '),
);

/** Somebody who searches is more likely to want a guide than one of these pages. */
const pageWeights = [
  [/^(?:changelog|contributing|architecture|writing-a-feature|packages|security)\.html/, 0.35],
  [/^(?:benchmarks|reference\/(?:measurements|nfs-suites))\.html/, 0.5],
  [/^reference\//, 0.7],
];

const fieldWeights = { title: 1.5, pageTitle: 0.7, text: 1 };
/** What a section gains for each two words of the query that follow each other in it too. */
const phraseWeight = 0.3;
const synonymWeight = 0.9;
/** Sections with less than this share of the best score are not listed. */
const leastShare = 0.05;
/** A word such as "farm" is in every section, and listing them all would make typing slow. */
const mostSections = 60;
const teaser = { before: 60, length: 300 };

const wordPattern = /[\p{L}\p{N}]+/gu;
const wordsOf = (text) => text.toLowerCase().match(wordPattern) ?? [];
const escaped = (text) => text.replace(/[&<>]/g, (character) => `&#${character.codePointAt(0)};`);

/** As Map.groupBy, which older phones lack. */
function groupBy(items, keyOf) {
  const groups = new Map(items.map((item) => [keyOf(item), []]));
  for (const item of items) groups.get(keyOf(item)).push(item);
  return groups;
}

/** Gives the usual forms of a word one spelling: update, updates, updated and updating all become `updat`. */
function stemOf(word) {
  return word
    .replace(/(..)ie[sd]$/, '$1y')
    .replace(/(.[^s])s$/, '$1')
    .replace(/(...)(?:ing|ed|e)$/, '$1')
    .replace(/(..)([bgmnpt])\2$/, '$1$2');
}

const stemsOf = (text) => wordsOf(text).map(stemOf);
const synonymsByStem = new Map(Object.entries(synonyms).map(([word, others]) => [stemOf(word), others.map(stemOf)]));

/** Version 9 of the theme sends HTML, and version 8 plain text. */
function plainText(text, isHtml) {
  if (!isHtml) return text;
  const entities = { lt: '<', gt: '>', quot: '"', '#x27': "'", amp: '&' };
  return text.replace(/<[^>]*>/g, '').replace(/&(lt|gt|quot|#x27|amp);/g, (_, name) => entities[name]);
}

/** Returns the sections of all pages. The text below a page's title is a section without an anchor. */
function sectionsOf(docs) {
  const isHtml = docs.some(({ text }) => text.startsWith('<p>'));
  const pages = groupBy(docs, ({ location }) => location.split('#')[0]);
  return [...pages].flatMap(([page, entries]) => {
    // Version 8 begins with one more entry, which repeats the text of the whole page.
    const own = isHtml ? entries : entries.slice(1);
    const pageTitle = plainText(own[0].title, isHtml);
    const [, weight = 1] = pageWeights.find(([pattern]) => pattern.test(page)) ?? [];
    return own.map((entry, index) => {
      const title = plainText(entry.title, isHtml);
      const text = plainText(entry.text, isHtml);
      const stems = ` ${stemsOf(`${title} ${text}`).join(' ')} `;
      return { page, location: index === 0 ? page : entry.location, title, text, stems, weight, pageTitle };
    });
  });
}

class SectionIndex {
  #sections;
  #index = new MiniSearch({
    idField: 'location',
    fields: Object.keys(fieldWeights),
    tokenize: stemsOf,
    // A query is a list of stems already.
    searchOptions: { tokenize: (term) => [term], boost: fieldWeights, bm25: { k: 1.2, b: 0.6, d: 0 } },
  });

  constructor(docs) {
    this.#sections = new Map(sectionsOf(docs).map((section) => [section.location, section]));
    this.#index.addAll([...this.#sections.values()]);
  }

  /** Returns a list of results for each page, as the theme wants them: the best first, and the page's top among them. */
  search(query) {
    const words = wordsOf(query);
    const subjects = words.every((word) => fillers.has(word)) ? words : words.filter((word) => !fillers.has(word));
    const queries = [...new Set(subjects)].flatMap((word) => queriesFor(word, word === words.at(-1)));
    const pairs = words.slice(1).map((word, index) => ` ${stemOf(words[index])} ${stemOf(word)} `);
    const hits = this.#index.search({ queries });
    for (const hit of hits) {
      const { weight, stems } = this.#sections.get(hit.id);
      hit.score *= weight * (1 + phraseWeight * pairs.filter((pair) => stems.includes(pair)).length);
    }
    hits.sort((a, b) => b.score - a.score);
    const found = hits.slice(0, mostSections).filter(({ score }) => score > hits[0].score * leastShare);
    return [...groupBy(found, ({ id }) => this.#sections.get(id).page)].map(([page, ofPage]) => {
      const results = ofPage.map((hit) => resultOf(this.#sections.get(hit.id), hit, subjects));
      if (results.some(({ location }) => location === page)) return results;
      return [
        ...results,
        { location: page, title: escaped(this.#sections.get(page).title), text: '', score: 0, terms: {} },
      ];
    });
  }
}

const synonymsOf = (word) => synonymsByStem.get(stemOf(word)) ?? [];

/** The last word of a query may be unfinished. */
function queriesFor(word, isLast) {
  return [
    { queries: [stemOf(word)], prefix: isLast },
    { queries: synonymsOf(word), boostTerm: () => synonymWeight },
  ];
}

/** The theme names the `terms` that are false as missing, and highlights the others on the page. */
function resultOf({ location, title, text }, { score, terms, queryTerms }, subjects) {
  const isHit = (word) => terms.includes(stemOf(word.toLowerCase()));
  const has = (word) => [stemOf(word), ...synonymsOf(word)].some((stem) => queryTerms.includes(stem));
  // With the group, split() keeps the words, at the odd positions.
  const marked = (line) =>
    line
      .split(/([\p{L}\p{N}]+)/u)
      .map((part, index) => (index % 2 === 1 && isHit(part) ? `<mark data-md-highlight>${part}</mark>` : escaped(part)))
      .join('');
  return {
    location,
    title: marked(title),
    text: marked(teaserOf(text, terms)),
    score,
    terms: Object.fromEntries(subjects.map((word) => [word, has(word)])),
  };
}

/** Returns the text around the hit that is rarest in it, since a section may be a table with a hundred rows. */
function teaserOf(text, terms) {
  const hits = [...text.matchAll(wordPattern)].filter(([word]) => terms.includes(stemOf(word.toLowerCase())));
  const [rarest] = [...groupBy(hits, ([word]) => stemOf(word.toLowerCase())).values()].sort(
    (a, b) => a.length - b.length,
  );
  const position = rarest?.[0].index ?? 0;
  const start = position <= teaser.before ? 0 : text.lastIndexOf(' ', position - teaser.before) + 1;
  const rest = start > 0 ? `… ${text.slice(start)}` : text;
  return rest.length > teaser.length ? `${rest.slice(0, teaser.length).replace(/\S*$/, '')}…` : rest;
}

let sectionIndex;

addEventListener('message', ({ data: { type, data } }) => {
  if (type === messageTypes.setup) {
    sectionIndex = new SectionIndex(data.docs);
    postMessage({ type: messageTypes.ready });
  } else if (type === messageTypes.query) {
    // A query can arrive before the sections do. The theme repeats it when the worker is ready.
    postMessage({ type: messageTypes.result, data: { items: sectionIndex?.search(data) ?? [] } });
  }
});
