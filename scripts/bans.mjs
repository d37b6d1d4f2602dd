// Biome plugin with the bans of CONTRIBUTING.md. Where a banned call is needed, its reason stands on the line above:
//
//   // biome-ignore lint/plugin/recursiveDeletion: this function has created the directory
//
// Biome reports a suppression that has no reason, or that no longer applies. deletions.mjs checks other languages.
//
// The rules see every call and string, and Biome's interpreter is slow at regular expressions. So each rule first
// compares plain text.
// @ts-expect-error Biome itself provides this module, when it loads a plugin.
import { ast, defineRule, registerDiagnostic } from '@biomejs/runtime/plugin';
import { deletingCommand } from './deletions.mjs';

/** These functions delete a tree, and leave it to their caller to prove that the tree is farm's own. */
const treeRemovers = ['removeTree', 'removeTreeAsync', 'removeBuild', 'removePrivate'];

export const jsonParse = defineRule({
  query: ast('JS_STATIC_MEMBER_EXPRESSION'),
  run(node, { filePath }) {
    if (node.text !== 'JSON.parse' || !isInSource(filePath)) return;
    const message =
      'JSON.parse returns `any`. Use readJson of src/base/json/read.ts, or say what validates the result.';
    registerDiagnostic(node, 'error', message);
  },
});

export const recursiveDeletion = defineRule({
  query: ast('JS_CALL_EXPRESSION', 'JS_STRING_LITERAL_EXPRESSION', 'JS_TEMPLATE_CHUNK_ELEMENT'),
  run(node) {
    const deletes = node.kind === 'JS_CALL_EXPRESSION' ? isTreeRemover(node) : isDeletingText(node);
    if (deletes)
      registerDiagnostic(node, 'error', 'Delete only what farm has made. Say what proves that for this tree.');
  },
});

export const recursiveRm = defineRule({
  query: ast('JS_CALL_EXPRESSION'),
  run(node, { filePath }) {
    if (!isRecursiveRm(node) || !isInSource(filePath)) return;
    registerDiagnostic(node, 'error', "Node's recursive rm enters mount points. Use removeTree.");
  },
});

export const copiedIterator = defineRule({
  query: ast('JS_STATIC_MEMBER_EXPRESSION'),
  run(node, { filePath }) {
    if (!node.text.startsWith('[...') || !runsOnNode(filePath)) return;
    if (/^\[\.{3}[\w.]+\.(keys|values|entries)\(\)\]\s*\.(some|every|find|reduce)$/.test(node.text))
      registerDiagnostic(node, 'error', 'An iterator has this method too. Leave out the array.');
  },
});

export const copiedList = defineRule({
  query: ast('JS_CALL_EXPRESSION'),
  run(node, { filePath }) {
    if (!node.text.includes('.get(') || !runsOnNode(filePath)) return;
    if (/^([\w.]+)\.set\([^,]+, \[\.{3}\(\1\.get\(/.test(node.text))
      registerDiagnostic(node, 'error', 'Add to a list in a map with `map.getOrInsert(key, []).push(value)`.');
  },
});

/** Returns true for a file of src/, unless it is for browsers, which may be some years old. */
function runsOnNode(filePath) {
  return isInSource(filePath) && !filePath.includes('/browser/');
}

/** Returns true for a file of src/, and false for one of scripts/, which only maintainers run. */
function isInSource(filePath) {
  const path = `/${filePath}`;
  return path.lastIndexOf('/src/') > path.lastIndexOf('/scripts/');
}

/** Returns `rm` for both `rm(path)` and `fs.rm(path)`. */
function calledName(call) {
  return /\w*$/.exec(call.callee.text)?.[0] ?? '';
}

function isTreeRemover(call) {
  return (call.callee.text.includes('remove') && treeRemovers.includes(calledName(call))) || isRecursiveRm(call);
}

/** Options that are passed in a variable may be recursive, too. */
function isRecursiveRm(call) {
  if (!call.callee.text.includes('rm')) return false;
  return /^rm(dir)?(Sync)?$/.test(calledName(call)) && /\brecursive\b|, \w*[oO]ptions\)$/.test(call.arguments.text);
}

/** Returns true for a shell command that deletes a tree, and for the first word of one that is given as a list. */
function isDeletingText(node) {
  const { text } = node;
  if (text === "'rm'") return deletingCommand.test(node.parent.text.replace(/\s+/g, ' '));
  const mayDelete = text.includes('rm') || text.includes('-') || text.includes('(');
  return mayDelete && deletingCommand.test(text);
}
