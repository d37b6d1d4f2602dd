// Reads and writes the files of /hpc in the agent's own tree, with the rights and the errors that a user has at the mounted directory.
import { type Tree, TreeError } from '../../tree/tree.ts';
import { hpcPlace, type TextFiles } from './hpc.ts';

export function treeFiles(tree: Tree, uid: number): TextFiles {
  const find = (path: string) =>
    path
      .slice(hpcPlace.length + 1)
      .split('/')
      .reduce((at, name) => tree.lookup(at, name), tree.root);
  return {
    read: (path) =>
      asSystem(() => {
        const id = find(path);
        const bytes = Buffer.alloc(tree.attributes(id).size);
        return bytes.toString('utf8', 0, tree.read(id, 0, bytes));
      }),
    write: (path, text) =>
      asSystem(() => {
        const id = find(path);
        if (uid !== 0 && tree.attributes(id).uid !== uid) throw new TreeError('ACCES');
        tree.write(id, 0, Buffer.from(text));
      }),
  };
}

function asSystem<Value>(act: () => Value): Value {
  try {
    return act();
  } catch (error) {
    if (!(error instanceof TreeError)) throw error;
    throw Object.assign(new Error(error.message), { code: `E${error.code}` });
  }
}
