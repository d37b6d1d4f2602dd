// Records as what and where this process has edited farm.yaml. It imports nothing, since most commands load it.

/** The directories of those farms. An edit that found nothing left to change counts too. */
export const editedFarms = new Set<string>();

/** The process that edits. `isCommand` is false in the server, whose edits follow nodes and users, and cannot wait. */
export const editor = { isCommand: false };
