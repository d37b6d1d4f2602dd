/**
 * The backlog of listen(2) for services that all PCs connect to when a room is switched on. Linux caps it at
 * net.core.somaxconn. Node.js defaults to 511, even for a socket from systemd, for which it ignores the `backlog`
 * option: pass this as an argument.
 */
export const roomBacklog = 4096;
