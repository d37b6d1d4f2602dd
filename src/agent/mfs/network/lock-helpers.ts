// The portmapper and the status monitor that the kernel needs beside a lock manager.
import { readFileSync } from 'node:fs';
import { nlmProgram } from '../../../protocols/nlm/nlm.ts';
import { nsmProcedures, nsmProgram, nsmVersion, writeMonitorResult } from '../../../protocols/nlm/nsm.ts';
import type { Body } from '../../../protocols/rpc/message.ts';
import { portmapPort, portmapProgram } from '../../../protocols/rpc/portmap/mappings.ts';
import { type Procedure, type Program, programOf } from '../../../protocols/rpc/program.ts';
import { readString } from '../../../protocols/rpc/xdr.ts';

/** Limit for a netid or universal address. */
const maxStringBytes = 256;

const number = (value: number): Body => ({ encode: (writer) => writer.u32(value) });

/**
 * The subset of RFC 1833 that the kernel uses. Version 2 returns the agent's port for every program; version 4 receives
 * lockd's callback port.
 */
export function portMapper(onLockdPort?: (port: number) => void): Program {
  const version2 = programOf(portmapProgram, 2, { GETPORT: 3 }, { GETPORT: () => number(portmapPort) });
  const SET: Procedure['run'] = (_caller, args) => {
    const program = args.u32();
    args.u32(); // the program's version
    const network = readString(args, maxStringBytes);
    const address = readString(args, maxStringBytes);
    const [high = 0, low = 0] = address.split('.').slice(-2).map(Number);
    if (program === nlmProgram && network === 'udp') onLockdPort?.(high * 256 + low);
    return number(1);
  };
  const version4 = programOf(portmapProgram, 4, { SET: 1, UNSET: 2 }, { SET, UNSET: () => number(1) });
  return { number: portmapProgram, versions: new Map([...version2.versions, ...version4.versions]) };
}

/**
 * Stub for rpc.statd, which the kernel requires for locking. Echoes the kernel's state number, which is global across
 * namespaces and overwritten by each reply.
 */
export const statusMonitor = programOf(nsmProgram, nsmVersion, nsmProcedures, {
  MON: () => ({ encode: (writer) => writeMonitorResult(writer, { accepted: true, state: kernelState() }) }),
  UNMON: () => number(kernelState()),
});

function kernelState(): number {
  return Number(readFileSync('/proc/sys/fs/nfs/nsm_local_state', 'latin1')) >>> 0;
}
