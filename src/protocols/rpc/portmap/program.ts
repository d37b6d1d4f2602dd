// The port mapper as an RPC program, number 100000: version 2 (RFC 1833 3) and rpcbind, versions 3 and 4 (RFC 1833 2).
import type { Ipv4 } from '../../../base/addresses.ts';
import type { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import type { Body } from '../message.ts';
import { type Caller, nullProcedure, type Procedure, type Program, type Transport } from '../program.ts';
import { readString, writeBool, writeList, writeString } from '../xdr.ts';
import {
  findMapping,
  type Mapping,
  mappingsOf,
  portmapPort,
  portmapProgram,
  protocolNumbers,
  universalAddress,
} from './mappings.ts';

/** The longest string in a call. Net ids, addresses and owners are all short. */
const maxStringBytes = 256;

/** nc_semantics of netconfig(5): tpi_cots_ord and tpi_clts. */
const semantics: Readonly<Record<Transport, number>> = { tcp: 3, udp: 1 };

/** rpcbind's name for root, which owns all entries. */
const owner = 'superuser';

interface Registry {
  /** Address of this machine on which the programs listen. */
  readonly address: Ipv4;
  readonly mappings: readonly Mapping[];
  /** Returns the time in milliseconds since the epoch, for GETTIME. */
  readonly now: () => number;
}

type Run = Procedure['run'];

const define = (name: string, run: Run): Procedure => ({ name, once: false, run });

/** Answers SET and UNSET with FALSE: programs cannot register over the network. */
const refused: Run = () => ({ encode: (writer) => writeBool(writer, false) });

/**
 * Serves the registry's entries and its own. CALLIT, BCAST and INDIRECT return PROC_UNAVAIL, since they hide the caller
 * and enable amplification attacks.
 */
export function portmap({ address, mappings, now }: Registry, ownPort = portmapPort): Program {
  const versions = new Map<number, readonly (Procedure | undefined)[]>();
  const program: Program = { number: portmapProgram, versions };
  const set = define('SET', refused);
  const unset = define('UNSET', refused);
  const all: Mapping[] = [];
  const known: Registry = { address, mappings: all, now };
  versions.set(2, [nullProcedure, set, unset, define('GETPORT', getPort(known)), define('DUMP', dumpPorts(known))]);
  const rpcbind = [
    nullProcedure,
    set,
    unset,
    define('GETADDR', getAddress(known)),
    define('DUMP', dump(known)),
    undefined,
    define('GETTIME', getTime(known)),
  ];
  versions.set(3, rpcbind);
  const more = [
    undefined,
    undefined,
    define('GETVERSADDR', getVersionAddress(known)),
    undefined,
    define('GETADDRLIST', getAddressList(known)),
  ];
  versions.set(4, [...rpcbind, ...more]);
  all.push(...mappingsOf([program], ['tcp', 'udp'], ownPort), ...mappings);
  return program;
}

function getPort({ mappings }: Registry): Run {
  return (_caller, args) => {
    const program = args.u32();
    const version = args.u32();
    const protocol = args.u32();
    args.u32(); // the port is unused in a query
    const transport = (['tcp', 'udp'] as const).find((word) => protocolNumbers[word] === protocol);
    const port = findMapping(mappings, program, version, transport)?.port ?? 0;
    return { encode: (writer) => writer.u32(port) };
  };
}

function dumpPorts({ mappings }: Registry): Run {
  return () =>
    listBody(mappings, (writer, { program, version, transport, port }) => {
      for (const word of [program, version, protocolNumbers[transport], port]) writer.u32(word);
    });
}

/** Uses the call's own transport and ignores the netid argument (RFC 1833 2.2.1). */
function getAddress({ address, mappings }: Registry): Run {
  return ({ transport }, args) => {
    const { program, version } = readRpcb(args);
    return addressBody(address, findMapping(mappings, program, version, transport));
  };
}

function getVersionAddress({ address, mappings }: Registry): Run {
  return ({ transport }, args) => {
    const { program, version } = readRpcb(args);
    const found = findMapping(mappings, program, version, transport);
    return addressBody(address, found?.version === version ? found : undefined);
  };
}

/** Returns rpcb_entry_list: an entry for each transport of a version. */
function getAddressList({ address, mappings }: Registry): Run {
  return (_caller: Caller, args) => {
    const { program, version } = readRpcb(args);
    const found = mappings.filter((mapping) => mapping.program === program && mapping.version === version);
    return listBody(found, (writer, { transport, port }) => {
      writeString(writer, universalAddress(address, port));
      writeString(writer, transport);
      writer.u32(semantics[transport]);
      writeString(writer, 'inet');
      writeString(writer, transport);
    });
  };
}

/** Returns rpcblist: all entries. */
function dump({ address, mappings }: Registry): Run {
  return () =>
    listBody(mappings, (writer, { program, version, transport, port }) => {
      writer.u32(program);
      writer.u32(version);
      for (const word of [transport, universalAddress(address, port), owner]) writeString(writer, word);
    });
}

function getTime({ now }: Registry): Run {
  return () => {
    const seconds = Math.floor(now() / 1000) >>> 0;
    return { encode: (writer) => writer.u32(seconds) };
  };
}

/** Reads program and version of `struct rpcb`. */
function readRpcb(args: ByteReader): { readonly program: number; readonly version: number } {
  const program = args.u32();
  const version = args.u32();
  for (const _ of ['netid', 'address', 'owner']) readString(args, maxStringBytes);
  return { program, version };
}

/** Writes the address of a program; empty if the program is unknown. */
function addressBody(address: Ipv4, mapping: Mapping | undefined): Body {
  return {
    encode: (writer) => writeString(writer, mapping === undefined ? '' : universalAddress(address, mapping.port)),
  };
}

function listBody<Entry>(entries: readonly Entry[], write: (writer: ByteWriter, entry: Entry) => void): Body {
  return { encode: (writer) => writeList(writer, entries, write) };
}
