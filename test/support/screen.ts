// Drives a lab machine's screen, keyboard and mouse through QMP (docs/interop/qemu-qmp-ref).
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import type { Lab } from '../../src/lab/lab.ts';

/** A screen position in pixels from the top left. */
export type Place = readonly [x: number, y: number];

export interface Screen {
  /** Presses keys by QEMU's names for them: `a`, `tab`, `ret`. */
  press(keys: readonly string[]): Promise<void>;
  /** Moves the pointer, without a click. */
  point(place: Place): Promise<void>;
  click(place: Place): Promise<void>;
  /** Returns a pixel's brightness, from 0 to 255. */
  brightness(place: Place): Promise<number>;
  /** Returns a pixel's red, green and blue. */
  color(place: Place): Promise<readonly number[]>;
  /** Plugs in a USB stick that has the content of this file. */
  plugIn(file: string): Promise<void>;
  savePng(path: string): Promise<void>;
  leave(): void;
}

/** The preferred resolution of QEMU's VGA adapter. */
const width = 1280;
const height = 800;
/** Human typing speed; a busy machine would drop faster keys. */
const keyDelayMs = 200;

export async function lookAt(lab: Lab, machine: string): Promise<Screen> {
  const { machines } = await lab.status();
  const socket = connect(machines.find(({ name }) => name === machine)?.monitor ?? '');
  await once(socket, 'connect');
  const lines = createInterface({ input: socket })[Symbol.asyncIterator]();
  const execute = async (command: string, args: object = {}): Promise<void> => {
    socket.write(`${JSON.stringify({ execute: command, arguments: args })}\n`);
    for (let line = await lines.next(); line.done !== true; line = await lines.next()) {
      if (line.value.startsWith('{"return"')) return;
      if (line.value.startsWith('{"error"')) throw new Error(`${command}: ${line.value}`);
    }
    throw new Error(`${machine} has ended`);
  };
  const send = async (...events: readonly object[]): Promise<void> => {
    await execute('input-send-event', { events });
    await delay(keyDelayMs);
  };
  const point = ([x, y]: Place): Promise<void> => {
    const at = (axis: string, part: number) => ({ type: 'abs', data: { axis, value: Math.round(part * 0x7fff) } });
    return send(at('x', x / width), at('y', y / height));
  };
  const color = async ([x, y]: Place): Promise<readonly number[]> => {
    const filename = join(lab.directory, `${machine}.ppm`);
    await execute('screendump', { filename });
    const bytes = readFileSync(filename);
    const header = `P6\n${width} ${height}\n255\n`;
    if (bytes.toString('latin1', 0, header.length) !== header) return [0, 0, 0]; // the screen is still in text mode
    const at = header.length + 3 * (y * width + x);
    return [...bytes.subarray(at, at + 3)];
  };
  await execute('qmp_capabilities');
  return {
    async press(keys) {
      for (const data of keys)
        await send(...[true, false].map((down) => ({ type: 'key', data: { down, key: { type: 'qcode', data } } })));
    },
    point,
    async click(place) {
      await point(place);
      for (const down of [true, false]) await send({ type: 'btn', data: { button: 'left', down } });
    },
    brightness: async (place) => Math.min(...(await color(place))),
    color,
    async plugIn(filename) {
      await execute('blockdev-add', { driver: 'file', 'node-name': 'stick', filename });
      await execute('device_add', { driver: 'usb-storage', drive: 'stick', removable: true });
    },
    savePng: (filename) => execute('screendump', { filename, format: 'png' }),
    leave: () => void socket.destroy(),
  };
}
