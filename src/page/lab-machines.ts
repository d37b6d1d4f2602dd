// Reaches the virtual machines of a lab from the server that runs inside it: their power and their serial consoles.
import { once } from 'node:events';
import { connect } from 'node:net';
import { FarmError } from '../base/errors.ts';
import { labDirectory } from '../farm/config/directory.ts';
import { recentOutput } from '../lab/console.ts';
import { ask, type MachineStatus, type PowerAction } from '../lab/control.ts';
import { controlSocket, findSocketDirectory } from '../lab/socket-paths.ts';

const shownBytes = 16_384;

export interface LabMachine extends MachineStatus {
  power(action: PowerAction): Promise<unknown>;
}

/** Returns the machines of the farm's lab by name; none if no lab runs. `findLab` cannot be used: inside a lab, its first process has another number. */
export async function labMachines(farm: string): Promise<ReadonlyMap<string, LabMachine>> {
  const sockets = findSocketDirectory(labDirectory(farm));
  if (sockets === undefined) return new Map();
  const socket = controlSocket(sockets);
  try {
    const { machines } = await ask(socket, { do: 'status' });
    return new Map(machines.map((machine) => [machine.name, { ...machine, power: (action) => ask(socket, { do: 'power', machine: machine.name, action }) }]));
  } catch (error) {
    if (error instanceof FarmError && error.code === 'lab.gone') return new Map(); // a killed lab has left its sockets
    throw error;
  }
}

/** Returns the end of what the console has printed, without the sequences that colour and move (ECMA-48 5.4). */
export function consoleText({ log }: LabMachine): string {
  const [, ...sequences] = `\x1b[m${recentOutput(log, shownBytes)}`.split('\x1b');
  return sequences.map((part) => part.replace(/^(?:\[[0-?]*[ -/]*[@-~]|.)/, '').replace(/[^\P{Cc}\n\t]/gu, '')).join('');
}

/** Types a line at the console. Throws `FarmError` `lab.console` if the machine is off. */
export async function typeLine({ name, serial }: LabMachine, line: string): Promise<void> {
  const socket = connect(serial).resume();
  try {
    await once(socket, 'connect');
  } catch (error) {
    throw new FarmError('lab.console', `${name} has no console now: it is off`, 'switch it on', error);
  }
  // QEMU takes one client at a time: the line waits while somebody else is at the console.
  socket.on('error', () => socket.destroy()).end(`${line}\r`);
}
