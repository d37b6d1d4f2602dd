// Random changes of a node, image updates, rollbacks and reverts, against a plain model, invariants and a witness.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { FarmError } from '../../../src/base/errors.ts';
import { TreeError } from '../../../src/vfs/tree.ts';
import { propertyRuns } from '../../support/property-seed.ts';
import { type Item, imageOf, isBelow, itemsOf, type Layout, parentOf, TestNode } from './node.ts';
import { PlainModel } from './plain-model.ts';
import { type View, Witness } from './witness.ts';

/** Each run writes real trees, which is slow. */
const numRuns = propertyRuns(15);

const directories = ['/a', '/a/d', '/b'];
const files = ['/x', '/a/x', '/a/y', '/a/d/x', '/b/x'];
const directory = fc.constantFrom(...directories);
const file = fc.constantFrom(...files);
const path = fc.constantFrom(...directories, ...files);
const text = fc.constantFrom<string>('one', 'two', 'three');
const uid = fc.constantFrom(0, 0, 0, 1001, 1002);
const fileMode = fc.constantFrom(0o644, 0o644, 0o644, 0o600, 0o640);
const directoryMode = fc.constantFrom(0o755, 0o755, 0o755, 0o700, 0o750);

const layout: fc.Arbitrary<Layout> = fc.record(
  Object.fromEntries([
    ...directories.map((each) => [each, fc.record({ mode: directoryMode, uid })]),
    ...files.map((each) => [each, fc.record({ text, mode: fileMode, uid })]),
  ]),
  { requiredKeys: [] },
);

const step = <Kind extends string, Fields>(kind: Kind, fields: { [Key in keyof Fields]: fc.Arbitrary<Fields[Key]> }) =>
  fc.record<Fields>(fields).map((values) => ({ ...values, do: kind }));

const nodeStep = fc.oneof(
  step('write', { at: file, text }),
  step('replace', { at: file, text, mode: fileMode }),
  step('mkdir', { at: directory, mode: directoryMode, uid }),
  step('remove', { at: path }),
  step('chmod', { at: path, mode: fc.oneof(fileMode, directoryMode) }),
  step('chown', { at: path, uid }),
);
const serverStep = fc.oneof(
  { weight: 3, arbitrary: step('update', { layout }) },
  step('overlay', { layout }),
  step('rollback', {}),
  step('crash', {}),
  { weight: 2, arbitrary: step('revert', { at: path }) },
  step('revert conflicts', {}),
  step('keep', {}),
);
type Value<Arbitrary> = Arbitrary extends fc.Arbitrary<infer Generated> ? Generated : never;
type NodeStep = Value<typeof nodeStep>;
type ServerStep = Value<typeof serverStep>;

const isDiscarded = (each: string): boolean => each.startsWith('/.farm-discarded');
const selected = (items: ReadonlyMap<string, Item>, isWanted: (path: string) => boolean) =>
  Object.fromEntries([...items].filter(([each]) => isWanted(each) && !isDiscarded(each)));

async function changeBoth(node: TestNode, model: PlainModel, each: NodeStep): Promise<void> {
  const { at } = each;
  const exists = model.get(at) !== undefined;
  if (parentOf(at) !== '' && model.get(parentOf(at)) === undefined) return;
  if (each.do === 'write') model.write(at, each.text);
  else if (each.do === 'replace') model.put(at, { text: each.text, mode: each.mode, uid: 0 });
  else if (exists === (each.do === 'mkdir')) return;
  else if (each.do === 'mkdir') model.put(at, { text: undefined, mode: each.mode, uid: each.uid });
  else if (each.do === 'remove') model.remove(at);
  else if (each.do === 'chmod') model.change(at, 'mode', each.mode);
  else model.change(at, 'uid', each.uid);
  await changeNode(node, each);
}

function changeNode(node: TestNode, each: NodeStep): Promise<void> {
  switch (each.do) {
    case 'write':
      return node.write(each.at, each.text);
    case 'replace':
      return node.replace(each.at, each.text, { mode: each.mode });
    case 'mkdir':
      return node.mkdir(each.at, { mode: each.mode, uid: each.uid });
    case 'remove':
      return node.remove(each.at);
    default:
      return node.change(each.at, each.do === 'chmod' ? { mode: each.mode } : { uid: each.uid });
  }
}

/** Returns false if farm refuses, because a directory above hides the path. */
function tryRevert(node: TestNode, at: string): Promise<boolean> {
  return node.revert(at).then(
    () => true,
    (error: unknown) => (error instanceof FarmError && error.code === 'private.hidden' ? false : Promise.reject(error)),
  );
}

/** `layouts` holds those of the images so far. */
async function serveBoth(node: TestNode, model: PlainModel, layouts: Layout[], each: ServerStep): Promise<void> {
  if (each.do === 'update' || each.do === 'rollback') {
    const next = each.do === 'update' ? each.layout : (layouts.at(-2) ?? layouts[0] ?? {});
    const base = imageOf(next);
    layouts.push(next);
    model.update(itemsOf(next));
    // The conflicts are known before the node boots.
    expect(node.conflicts(base).map((line) => line.split(' ')[0])).toEqual(model.conflicts());
    await node.boot(base);
  } else if (each.do === 'overlay') {
    model.update(itemsOf(each.layout));
    await node.replaceBase(imageOf(each.layout, node.store.base.version));
  } else if (each.do === 'revert') expect(await tryRevert(node, each.at)).toBe(model.revert(each.at));
  else if (each.do === 'crash') await node.open();
  else {
    if (each.do === 'keep') model.keep();
    else model.revertConflicts();
    await (each.do === 'keep' ? node.keep() : node.revertConflicts());
    expect(node.conflicts()).toEqual([]);
  }
}

it('a tree agrees with a plain model through writes, updates, rollbacks and reverts', {
  timeout: 600_000,
}, async () => {
  const steps = fc.array(
    fc.oneof({ weight: 2, arbitrary: fc.record({ node: nodeStep }) }, fc.record({ server: serverStep })),
    {
      minLength: 5,
      maxLength: 40,
      size: 'max',
    },
  );
  await fc.assert(
    fc.property(layout, steps, async (first, all) => {
      const node = await TestNode.booted(first);
      const model = new PlainModel(itemsOf(first));
      const layouts = [first];
      try {
        for (const each of all) {
          await ('node' in each ? changeBoth(node, model, each.node) : serveBoth(node, model, layouts, each.server));
          expect(selected(await node.items(), () => true)).toEqual(selected(model.items(), () => true));
          expect(node.conflicts().map((line) => line.split(' ')[0])).toEqual(model.conflicts());
        }
      } finally {
        await node.close();
      }
    }),
    { numRuns },
  );
});

/** Adds what the model lacks: renames, hard links, and paths that change between file and directory. */
const wildStep = fc.oneof(
  { weight: 4, arbitrary: nodeStep },
  { weight: 3, arbitrary: step('rename', { at: path, to: fc.oneof(path, fc.constantFrom('/b/d', '/c', '/a/d/d')) }) },
  step('link', { at: file, to: file }),
  step('update', { layout }),
  step('overlay', { layout }),
  { weight: 2, arbitrary: step('revert', { at: path }) },
  step('forget', { at: path }),
);

function expectRightLinks(node: TestNode): void {
  const paths = ['', ...node.paths()];
  for (const each of paths) {
    const id = node.id(each);
    const { kind, links } = node.tree.attributes(id);
    const subdirectories = paths.filter(
      (other) => other !== '' && parentOf(other) === each && node.tree.attributes(node.id(other)).kind === 'directory',
    );
    const names = paths.filter((other) => node.id(other) === id);
    expect([each, links]).toEqual([each, kind === 'directory' ? 2 + subdirectories.length : names.length]);
    if (kind === 'directory' && each !== '') expect(node.tree.parent(id)).toBe(node.id(parentOf(each)));
  }
}

/** The node's texts are numbered, so each can be told from the image's. */
const ownTexts = (items: ReadonlyMap<string, Item>) =>
  new Set([...items.values()].flatMap((item) => item.text?.match(/own \d+/) ?? []));

async function revertWild(node: TestNode, image: Layout, at: string): Promise<void> {
  const before = await node.items();
  if (!(await tryRevert(node, at))) return;
  const after = await node.items();
  expect(selected(after, (each) => isBelow(each, at))).toEqual(selected(itemsOf(image), (each) => isBelow(each, at)));
  expect(selected(after, (each) => !isBelow(each, at))).toEqual(selected(before, (each) => !isBelow(each, at)));
  expect(ownTexts(after)).toEqual(ownTexts(before));
}

async function forgetWild(node: TestNode, image: Layout, at: string): Promise<void> {
  await node.boot();
  const before = await node.items();
  await node.boot(undefined, [at]);
  const after = await node.items();
  const isApart = (each: string) => !isBelow(each, at) && !isBelow(at, each);
  expect(ownTexts(after)).toEqual(ownTexts(before));
  const kept = Object.entries(selected(before, (each) => isBelow(each, at))).filter(
    ([, item]) => item.text !== undefined,
  );
  expect(kept.map(([each]) => after.get(each))).toEqual(kept.map(([, item]) => item));
  expect(selected(after, isApart)).toEqual(selected(itemsOf(image), isApart));
  await node.boot(undefined, []);
  await node.write('/later', 'later');
  await node.boot(undefined, []);
  expect(selected(await node.items(), () => true)).toEqual(selected(itemsOf(image), () => true));
  expect(ownTexts(await node.items())).toEqual(ownTexts(before));
}

async function changeWild(
  node: TestNode,
  each: NodeStep | Extract<Value<typeof wildStep>, { to: string }>,
  count: number,
) {
  try {
    if (each.do === 'rename') await node.rename(each.at, each.to);
    else if (each.do === 'link') await node.link(each.at, each.to);
    else await changeNode(node, 'text' in each ? { ...each, text: `own ${count}` } : each);
  } catch (error) {
    if (!(error instanceof TreeError) || error.code === 'STALE' || error.code === 'IO') throw error;
  }
}

it("reverting and forgetting give the image's files, change no others, and lose no data", {
  timeout: 600_000,
}, async () => {
  await fc.assert(
    fc.property(layout, fc.array(wildStep, { minLength: 5, maxLength: 30, size: 'max' }), async (first, all) => {
      const node = await TestNode.booted(first);
      let image = first;
      try {
        for (const [count, each] of all.entries()) {
          if (each.do === 'revert') await revertWild(node, image, each.at);
          else if (each.do === 'forget') await forgetWild(node, image, each.at);
          else if ('layout' in each) {
            const before = await node.items();
            image = each.layout;
            if (each.do === 'update') await node.boot(imageOf(image));
            else await node.replaceBase(imageOf(image, node.store.base.version));
            expect(ownTexts(await node.items())).toEqual(ownTexts(before));
          } else await changeWild(node, each, count);
          expectRightLinks(node);
        }
        const served = await node.items();
        await node.open();
        expect(await node.items()).toEqual(served);
        await node.store.stable();
        const ids = new Set(node.paths().map((each) => node.id(each)));
        const written = [...ids].filter((id) => typeof node.store.object(id)?.content === 'number');
        expect(readdirSync(join(node.directory, 'content')).length).toBeLessThanOrEqual(written.length);
      } finally {
        await node.close();
      }
    }),
    { numRuns },
  );
});

/** Makes the next image from the last, so that most of it stays, as in a real update. */
const alteration = fc.array(
  fc.oneof(
    { weight: 3, arbitrary: step('drop', { at: path }) },
    { weight: 2, arbitrary: step('file', { at: file, text, mode: fileMode, uid }) },
    { weight: 2, arbitrary: step('directory', { at: directory, mode: directoryMode, uid }) },
    { weight: 3, arbitrary: step('take from the node', { at: fc.nat() }) },
    step('file', { at: directory, text: fc.constantFrom('one', '-> one', '-> two'), mode: fileMode, uid }),
    step('directory', { at: file, mode: directoryMode, uid }),
    step('hard link', { at: file, to: file }),
  ),
  { minLength: 1, maxLength: 3 },
);

function altered(image: Layout, changes: Value<typeof alteration>, view: View): Layout {
  const items = itemsOf(image);
  const put = (at: string, item: Item | undefined): void => {
    const staysDirectory = item !== undefined && item.text === undefined && items.get(at)?.text === undefined;
    if (!staysDirectory) for (const each of [...items.keys()]) if (isBelow(each, at)) items.delete(each);
    if (item === undefined) return;
    for (const [each, { text }] of [...items]) if (text !== undefined && isBelow(at, each)) items.delete(each);
    items.set(at, { text: item.text, mode: item.mode, uid: item.uid });
  };
  const seen = [...view].filter(([each]) => !isDiscarded(each));
  for (const each of changes) {
    if (each.do === 'take from the node') {
      const [at, item] = seen[each.at % seen.length] ?? ['/x'];
      put(at, item);
    } else if (each.do === 'hard link') put(each.at, { text: `= ${each.to}`, mode: 0o644, uid: 0 });
    else put(each.at, each.do === 'drop' ? undefined : each);
  }
  const isFile = (at: string) => /^[a-z]/.test(items.get(at)?.text ?? '');
  const valid = [...items].filter(([, { text }]) => !text?.startsWith('= ') || isFile(text.slice(2)));
  return Object.fromEntries(valid.sort(([one], [other]) => (one < other ? -1 : 1)));
}

const witnessedStep = fc.oneof(
  { weight: 8, arbitrary: nodeStep },
  { weight: 3, arbitrary: step('rename', { at: path, to: fc.oneof(path, fc.constantFrom('/b/d', '/c', '/a/d/d')) }) },
  step('link', { at: file, to: fc.oneof(file, fc.constant('/z')) }),
  {
    weight: 2,
    arbitrary: step('save', { at: file, mode: fileMode, how: fc.constantFrom('write' as const, 'replace' as const) }),
  },
  {
    weight: 5,
    arbitrary: step('update', { alteration, isLastGone: fc.constantFrom(false, false, false, false, true) }),
  },
  { weight: 3, arbitrary: step('rollback', {}) },
  { weight: 2, arbitrary: step('overlay', { alteration }) },
  step('restart', {}),
  step('boot', {}),
  step('revert', { at: path }),
  step('revert conflicts', {}),
  step('keep', {}),
);
type WitnessedStep = Value<typeof witnessedStep>;
type Deed = NodeStep | Extract<WitnessedStep, { to: string } | { do: 'save' }>;

async function viewOf(node: TestNode): Promise<View> {
  return new Map([...(await node.items())].map(([each, item]) => [each, { ...item, id: node.id(each) }]));
}

async function doWitnessed(node: TestNode, witness: Witness, image: Layout, deed: Deed): Promise<void> {
  const { at } = deed;
  const before = await viewOf(node);
  if (deed.do === 'save') {
    const text = before.get(at)?.text;
    if (text === undefined) return;
    const saving: Deed =
      deed.how === 'write' ? { do: 'write', at, text } : { do: 'replace', at, text, mode: deed.mode };
    return doWitnessed(node, witness, image, saving);
  }
  try {
    await ('to' in deed ? node[deed.do](at, deed.to) : changeNode(node, deed));
  } catch (error) {
    if (!(error instanceof TreeError) || error.code === 'STALE' || error.code === 'IO') throw error;
    return;
  }
  tell(witness, deed, itemsOf(image).has(at), before, await viewOf(node));
}

function tell(
  witness: Witness,
  deed: Exclude<Deed, { do: 'save' }>,
  isInImage: boolean,
  before: View,
  view: View,
): void {
  const { at } = deed;
  if (deed.do === 'remove') witness.removed(at, isInImage);
  else if (deed.do === 'link') witness.made(deed.to, view);
  else if (deed.do === 'rename') {
    if (!view.has(at)) witness.renamed(at, deed.to, isInImage, view);
  } else if (deed.do === 'chmod' || deed.do === 'chown') {
    const key = deed.do === 'chmod' ? 'mode' : 'uid';
    if (before.get(at)?.[key] !== view.get(at)?.[key]) witness.set(at, key, view);
  } else witness.made(at, view, deed.do !== 'mkdir', deed.do !== 'write' || !before.has(at));
}

const conflictPaths = (node: TestNode) => node.conflicts().map((line) => line.split(' ')[0] ?? '');

/** Returns the paths that farm names, where it may take something from the node. `images` are those so far. */
async function serveWitnessed(node: TestNode, witness: Witness, images: Layout[], each: Exclude<WitnessedStep, Deed>) {
  if (each.do === 'revert') return (await tryRevert(node, each.at)) ? [each.at] : [];
  if (each.do === 'revert conflicts') return (await node.revertConflicts()).paths;
  if (each.do === 'keep') await node.keep();
  else if (each.do === 'restart') await node.open();
  else if (each.do === 'boot') await node.boot();
  else {
    const last = images.at(-1) ?? {};
    const before = await viewOf(node);
    const next = each.do === 'rollback' ? (images.at(-2) ?? last) : altered(last, each.alteration, before);
    images.push(next);
    const isLastGone = each.do === 'update' && each.isLastGone;
    if (isLastGone) node.stored = [];
    if (each.do === 'overlay') await node.replaceBase(imageOf(next, node.store.base.version));
    else await node.boot(imageOf(next));
    // Nobody has the data of a version that is gone, so naming is all that farm can do.
    if (isLastGone) {
      witness.keepOneName(conflictPaths(node), before, await viewOf(node));
      return conflictPaths(node);
    }
  }
  return [];
}

it('whatever a node has changed stays, or is kept and named', { timeout: 3_000_000 }, async () => {
  const steps = fc.array(witnessedStep, { minLength: 10, maxLength: 40, size: 'max' });
  await fc.assert(
    fc.property(layout, steps, async (first, all) => {
      const node = await TestNode.booted(first);
      const witness = new Witness();
      const images = [first];
      try {
        witness.given(itemsOf(first), await viewOf(node), []);
        for (const each of all) {
          if ('at' in each && each.do !== 'revert') {
            await doWitnessed(node, witness, images.at(-1) ?? {}, each);
            continue;
          }
          const named = await serveWitnessed(node, witness, images, each);
          const view = await viewOf(node);
          const hidden = witness.given(itemsOf(images.at(-1) ?? {}), view, conflictPaths(node));
          expect({ lost: witness.losses(view, named), hidden }).toEqual({ lost: [], hidden: [] });
          if (each.do.startsWith('revert')) witness.givenBack((at) => named.some((top) => isBelow(at, top)));
        }
      } finally {
        await node.close();
      }
    }),
    { numRuns },
  );
});
