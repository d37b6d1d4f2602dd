// Tells which file systems bring changes of metadata to the disk in their order.

/** statfs(2) types of ext4 and XFS, which log metadata in order, and tmpfs, where order is irrelevant. */
const orderedTypes: readonly number[] = [0xef53, 0x58465342, 0x01021994];

/** On these, the sync of a new file or directory covers its name. ext4 without a journal syncs the parent itself. */
export function logsInOrder(fsType: number): boolean {
  return orderedTypes.includes(fsType);
}
