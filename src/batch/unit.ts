// Writes the systemd service of `farm batch serve`. It is apart from farm.service, which has no right to mount an image.
import type { Farm } from '../farm/config/farm.ts';
import type { UnitFile } from '../farm/systemd/socket-units.ts';
import { specifiers, word } from '../farm/systemd/unit.ts';

/** Returns the unit for the program with this path and these first arguments. */
export function batchUnit({ directory, name }: Pick<Farm, 'directory' | 'name'>, program: readonly string[]): UnitFile {
  const lines = [
    '# Made by: farm unit',
    '[Unit]',
    `Description=farm ${specifiers(name)}: the batch queue`,
    `AssertPathExists=${specifiers(directory)}/farm.yaml`,
    'Wants=network-online.target',
    'After=network-online.target',
    '',
    '[Service]',
    `ExecStart=${[...program, '-C', directory, 'batch', 'serve'].map(word).join(' ')}`,
    // farm ends slurmctld before munged, which slurmctld needs until it has saved its jobs.
    'KillMode=mixed',
    'Restart=always',
    'RestartSec=2',
    'LimitNOFILE=65536',
    '',
    '[Install]',
    'WantedBy=multi-user.target',
  ];
  return { name: 'farm-batch.service', text: `${lines.join('\n')}\n` };
}
