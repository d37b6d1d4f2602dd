// A file's extended attributes, which tar archives store in SCHILY.xattr records (star(1)).

/** Values by name, such as `security.capability`; they are bytes, because a file capability is binary. */
export type ExtendedAttributes = ReadonlyMap<string, Buffer>;
