// The one number that decides whether two agents work together (docs/server/upgrading.md#agents).

/**
 * Covers all that passes between nodes: gossip, discovery, the link's calls, and the messages and files of farm-deputy.
 * Raise it whenever one of them changes, and `PROTOCOL` in deputy/protocol.h with it. Reports and the server's requests
 * do not depend on it, because the server needs them to find and restart the nodes that have another number.
 */
export const agentProtocol = 6;

/** The response header with which the server tells an agent that its successor will have another protocol. */
export const outdatedHeader = 'x-farm-outdated';
