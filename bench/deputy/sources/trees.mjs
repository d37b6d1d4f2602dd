// Allocates and walks binary trees, which keeps the garbage collector busy. The argument is their number.

/** @typedef {{ left: Tree, right: Tree } | null} Tree */

/** @param {number} depth @returns {Tree} */
const build = (depth) => (depth === 0 ? null : { left: build(depth - 1), right: build(depth - 1) });

/** @param {Tree} tree @returns {number} */
const count = (tree) => (tree === null ? 0 : 1 + count(tree.left) + count(tree.right));

const rounds = Number(process.argv[2]);
let total = 0;
for (let round = 0; round < rounds; round++) total += count(build(16));
console.log(total);
