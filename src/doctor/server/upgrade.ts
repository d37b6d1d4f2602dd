// Names the steps of an upgrade that are left on this farm, for `farm doctor` (docs/server/upgrading.md).
import type { Farm } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import { hasOutdatedAgent } from '../../nodes/machines/outdated-agents.ts';
import { type FarmStatus, isReporting } from '../../nodes/machines/status.ts';
import { type FarmOverlay, isOwnFile } from '../../overlays/farm-overlay.ts';
import { plainPath } from '../../overlays/overlay-templates.ts';
import { pathOnNode, readOverlaySources } from '../../templating/sources.ts';
import type { Finding } from '../finding.ts';

const check = 'upgrade';

export interface UpgradeFacts {
  /** The version of the installed program. */
  readonly version: string;
  readonly isService: boolean;
  /** The paths on the nodes at which the farm's overlay takes the place of a built-in file. */
  readonly overriddenPaths: readonly string[];
}

interface Installation extends Pick<UpgradeFacts, 'version' | 'isService'> {
  readonly builtinOverlays: readonly string[];
}

type Status = Pick<FarmStatus, 'serving' | 'version' | 'nodes'>;

export function gatherUpgradeFacts(
  farm: Farm,
  { good }: Pick<FarmOverlay, 'good'>,
  { builtinOverlays, version, isService }: Installation,
): UpgradeFacts {
  const builtin = new Set(readOverlaySources(builtinOverlays).map(pathOnNode));
  const own = [...good.values()].filter((source) => isOwnFile(farm.directory, source)).map(pathOnNode);
  return {
    version,
    isService,
    overriddenPaths: own.filter((path) => builtin.has(path)).map((path) => `/${plainPath(path)}`),
  };
}

/** The findings are in the order in which to act on them. */
export function upgradeFindings(status: Status, facts: UpgradeFacts): readonly Finding[] {
  // Nodes get their agents from the running server, and their images can wait.
  if (status.serving && status.version !== facts.version)
    return [...overrideFindings(facts), oldServerFinding(status, facts)];
  return agentFindings(status, facts);
}

function oldServerFinding({ version: running = 'older' }: Status, { version, isService }: UpgradeFacts): Finding {
  return {
    check,
    state: 'warn',
    message: `farm ${version} is installed, but the running server is ${running}`,
    hint: isService
      ? 'run systemctl restart farm, and restart farm-batch, farm-sssd and farm-standby-watch too if they run; the nodes can stay on'
      : 'restart farm serve; the nodes can stay on',
  };
}

function overrideFindings({ overriddenPaths }: UpgradeFacts): readonly Finding[] {
  if (overriddenPaths.length === 0) return [];
  return [
    {
      check,
      state: 'warn',
      message: `your overlay has its own versions of built-in files, which an upgrade does not change: ${overriddenPaths.join(' ')}`,
      hint: 'compare them with the new built-in files: farm overlay diff all',
    },
  ];
}

/** An agent with the right protocol works on, and each boot renews one, so this is no warning. The server names the others. */
function agentFindings({ nodes }: Status, { version }: UpgradeFacts): readonly Finding[] {
  const names = nodes
    .filter((node) => isReporting(node) && !hasOutdatedAgent(node) && (node.agent?.version ?? version) !== version)
    .map(({ name }) => name);
  if (names.length === 0) return [];
  return [{ check, state: 'ok', message: `${foldNames(names)}: the agent changes to ${version} at the next boot` }];
}
