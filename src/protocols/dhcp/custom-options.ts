// Validates and encodes the DHCP options in farm.yaml.
import { FarmError } from '../../base/errors.ts';
import type { CustomOption } from './callbacks.ts';
import { knownOption, knownOptions, type OptionType, optionName } from './known-options.ts';
import { isOptionType, optionBytes, optionTypes } from './option-values.ts';

/** Options that farm.yaml may not set, with the reason. */
export const reservedOptions: ReadonlyMap<number, string> = new Map([
  [0, 'it is padding'],
  [1, 'it follows from the network’s address'],
  [12, 'it is the node’s name'],
  [50, 'clients send it'],
  [51, 'set lease_time instead'],
  [52, 'boot ROMs misread it'],
  [53, 'it says which message this is'],
  [54, 'it is the server’s address'],
  [55, 'clients send it'],
  [56, 'the server uses it to explain a refusal'],
  [57, 'clients send it'],
  [60, 'it must match what the client’s firmware sent'],
  [61, 'clients send it'],
  [77, 'clients send it'],
  [80, 'it only answers the same option of a client'],
  [81, 'clients send it'],
  [82, 'relays send it'],
  [90, 'farm does not support DHCP authentication'],
  [93, 'clients send it'],
  [94, 'clients send it'],
  [97, 'clients send it'],
  [118, 'clients send it'],
  [128, 'Etherboot gets it from the farm'],
  [175, 'iPXE gets it from the farm'],
  [255, 'it ends the list'],
]);

/** The longest value of an option, which leaves space for the boot options in the same datagram. */
const maxValueBytes = 1024;
const privateUse = 'name its code and type, e.g. vendor-x: { code: 224, type: u16, value: 5 }';

interface OptionSpec {
  readonly code: number;
  readonly type: OptionType;
  readonly value: unknown;
  readonly always: boolean;
}

/**
 * Parses a YAML scalar, list or `{ code, type, value, always }`. The type defaults to the option's own; for unknown
 * options, to text, or bytes after `hex:`. Throws `FarmError` `dhcp.option` if invalid.
 */
export function parseCustomOption(nameOrNumber: string, value: unknown): CustomOption {
  const { code, type, value: plain, always } = parseOptionSpec(nameOrNumber, value);
  const owned = reservedOptions.get(code);
  if (owned !== undefined) throw optionError(`option ${optionName(code)} cannot be set: ${owned}`, 'leave it out');
  const bytes = optionBytes(type, plain);
  if (typeof bytes === 'string')
    throw optionError(`option ${named(nameOrNumber, code)} ${bytes}`, `its type is ${type}: ${optionTypes[type]}`);
  if (bytes.length > maxValueBytes)
    throw optionError(
      `option ${named(nameOrNumber, code)} has ${bytes.length} bytes`,
      `shorten it to at most ${maxValueBytes} bytes`,
    );
  return { code, value: bytes, always };
}

function optionError(message: string, hint: string): FarmError {
  return new FarmError('dhcp.option', message, hint);
}

function named(nameOrNumber: string, code: number): string {
  return /^\d+$/.test(nameOrNumber) || knownOption(nameOrNumber) !== undefined
    ? optionName(code)
    : `${nameOrNumber}(${code})`;
}

function parseOptionSpec(nameOrNumber: string, value: unknown): OptionSpec {
  const { code: written, type, value: plain, always = false, ...unknown } = isMapping(value) ? value : { value };
  const surplus = Object.keys(unknown)[0];
  if (surplus !== undefined)
    throw optionError(`an option has no "${surplus}"`, 'it may have code, type, value and always');
  if (typeof always !== 'boolean')
    throw optionError('"always" must be true or false', 'true sends it to clients that do not ask for it');
  const code = codeOf(nameOrNumber, written);
  return { code, type: typeOf(nameOrNumber, code, type, plain), value: plain, always };
}

function isMapping(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function codeOf(nameOrNumber: string, written: unknown): number {
  const number = /^\d{1,3}$/.test(nameOrNumber) ? Number(nameOrNumber) : undefined;
  const own = number ?? knownOption(nameOrNumber)?.code;
  if (written !== undefined && own !== undefined && written !== own) {
    throw optionError(
      `option "${nameOrNumber}" has the code ${own}`,
      `leave out "code", or take a name that is not ${optionName(own)}’s`,
    );
  }
  const code = own ?? written;
  if (code === undefined) throw optionError(`there is no option "${nameOrNumber}"`, privateUse);
  if (typeof code !== 'number' || !Number.isInteger(code) || code < 0 || code > 255) {
    throw optionError(`${JSON.stringify(code)} is not an option code`, 'codes are from 1 to 254');
  }
  return code;
}

function typeOf(nameOrNumber: string, code: number, written: unknown, value: unknown): OptionType {
  if (written !== undefined) {
    if (typeof written === 'string' && isOptionType(written)) return written;
    throw optionError(
      `${JSON.stringify(written)} is not an option type`,
      `types are ${Object.keys(optionTypes).join(', ')}`,
    );
  }
  const known = knownOption(code);
  if (known !== undefined) return known.type;
  if (typeof value !== 'string') throw optionError(`the type of option ${nameOrNumber} is not known`, privateUse);
  return value.startsWith('hex:') ? 'hex' : 'text';
}

/** Returns all option names, sorted. Includes reserved ones, so a user who mistypes one learns why it cannot be set. */
export function optionNames(): readonly string[] {
  return knownOptions.flatMap(({ name, aliases }) => [name, ...aliases]).sort();
}
