// Tells the file systems for which another server or program answers. Even a look at a cached path can wait there.

/** Types of file systems, from statfs(2). */
const nfsMagic = 0x6969;
const fuseMagic = 0x65735546;

export function isRemoteStorage(type: number): boolean {
  return type === nfsMagic || type === fuseMagic;
}
