// Client side of the port mapper's GETPORT (RFC 1833 3).
import type { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import type { RemoteProcedure } from '../../rpc/client-message.ts';
import { portmapProgram, protocolNumbers } from '../../rpc/portmap/mappings.ts';
import type { Transport } from '../../rpc/program.ts';

export const getPort: RemoteProcedure = { program: portmapProgram, version: 2, procedure: 3 };

export function writeGetPort(
  writer: ByteWriter,
  { program, version }: Omit<RemoteProcedure, 'procedure'>,
  transport: Transport,
): void {
  writer.u32(program);
  writer.u32(version);
  writer.u32(protocolNumbers[transport]);
  writer.u32(0);
}

/** Reads the port; undefined if the program is not registered. */
export function readPort(reader: ByteReader): number | undefined {
  const port = reader.u32();
  return port > 0 && port <= 0xffff ? port : undefined;
}
