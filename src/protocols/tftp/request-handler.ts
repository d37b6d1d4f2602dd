// Handles one TFTP read or write request.
import type { Ipv4 } from '../../base/addresses.ts';
import type { Clock } from '../../base/clock.ts';
import { errorMessage, FarmError } from '../../base/errors.ts';
import type { Fields, Level, Log } from '../../base/log.ts';
import { openUpload, type UploadFile, type UploadTarget } from '../../base/upload.ts';
import { type NegotiatedOptions, negotiateDownload, negotiateUpload, type OptionLimits } from './negotiation.ts';
import { netasciiFile, netasciiReader } from './netascii.ts';
import type { Pacer } from './pacer.ts';
import { errorCodes, type TftpPacket } from './packet.ts';
import { servedPath } from './path.ts';
import { Receiver, storageError } from './receiver.ts';
import { Sender } from './sender.ts';
import type { TftpFile } from './tftp-files.ts';
import type { TftpClient, TransferSocket } from './transfer-socket.ts';

/** `answered`: the client has replied for the first time. The others end a download. */
export type DownloadEvent = 'answered' | 'done' | 'failed' | 'missing';

/** Server state shared by its transfers. */
export interface TftpContext {
  readonly source: (path: string, client: Ipv4) => Promise<TftpFile | undefined>;
  readonly upload: ((path: string, client: Ipv4) => Promise<UploadTarget | undefined>) | undefined;
  readonly observe: ((client: Ipv4, name: string, event: DownloadEvent) => void) | undefined;
  readonly log: Log;
  /** For events that any host can trigger with one datagram. */
  readonly logRateLimited: (level: Level, event: string, fields: Fields) => void;
  readonly clock: Clock;
  readonly pacer: Pacer;
  optionLimits(): OptionLimits;
  endpoint(peer: TftpClient): TransferSocket | Promise<TransferSocket>;
  /** Sends an ERROR packet. */
  refuse(peer: TftpClient, code: number, message: string): void;
}

export interface ActiveTransfer {
  /** The time since which the client owes a packet; undefined if it owes none, or has never replied. */
  silentSince(): number | undefined;
  /** Handles a retransmission of the transfer's request. */
  requestRepeated(): void;
  /** `stop` sends an ERROR packet; `gone` does not. */
  end(
    event: { readonly kind: 'gone'; readonly reason: string } | { readonly kind: 'stop'; readonly message: string },
  ): void;
}

export type TftpRequest = Extract<TftpPacket, { op: 'read' | 'write' }>;

export interface IncomingRequest {
  readonly request: TftpRequest;
  readonly client: Ipv4;
  readonly peer: TftpClient;
  /** Time of the request, in milliseconds by the server's clock. */
  readonly at: number;
}

type Mode = 'octet' | 'netascii';

/** Calls `onStart` if a transfer starts, and resolves when the request is done. Never rejects. */
export async function handleTftpRequest(
  context: TftpContext,
  incoming: IncomingRequest,
  onStart: (ongoing: ActiveTransfer) => void,
): Promise<void> {
  const { request, client, peer } = incoming;
  const file = printable(request.file);
  const mode = request.mode.toLowerCase();
  if (mode !== 'octet' && mode !== 'netascii') {
    context.logRateLimited('warn', 'tftp.refused', { client, file, reason: `mode ${printable(mode)}` });
    context.refuse(peer, errorCodes.illegal, 'Use mode octet or netascii');
    return;
  }
  try {
    await (request.op === 'read' ? read(context, incoming, mode, onStart) : write(context, incoming, mode, onStart));
  } catch (error) {
    const hint = error instanceof FarmError ? error.hint : undefined;
    context.logRateLimited('error', 'tftp.failed', { client, file, reason: errorMessage(error), hint });
    context.refuse(peer, errorCodes.undefined, `The server cannot ${request.op} this file; see its log`);
  }
}

async function read(
  context: TftpContext,
  incoming: IncomingRequest,
  mode: Mode,
  onStart: (ongoing: ActiveTransfer) => void,
): Promise<void> {
  const { request, client, peer } = incoming;
  const { log, clock, pacer } = context;
  const name = printable(request.file);
  const found = await find(context, request.file, client);
  if (found === undefined) {
    context.logRateLimited('info', 'tftp.missing', { client, file: name }); // loaders probe for optional files
    context.refuse(peer, errorCodes.notFound, 'File not found');
    context.observe?.(client, name, 'missing');
    return;
  }
  const content = mode === 'netascii' ? await netasciiFile(found) : found;
  const settings = negotiateDownload(request.options, content.size, context.optionLimits());
  const file = await content.open();
  const endpoint = await openEndpoint(context, peer, () => file.close());
  const onFirstReply = () => context.observe?.(client, name, 'answered');
  const sender = new Sender({ settings, file, endpoint, pacer, clock, onFirstReply });
  onStart(sender);
  const { outcome, transfer } = await sender.ended;
  if (outcome.kind !== 'probe') context.observe?.(client, name, outcome.kind);
  const stats = { ...transferFields(context, incoming, settings), retransmits: transfer.retransmits };
  switch (outcome.kind) {
    case 'done':
      log('info', 'tftp.done', { ...stats, bytes: settings.size, confirmed: outcome.confirmed ? undefined : false });
      break;
    case 'probe':
      log('debug', 'tftp.probe', { client, file: name, bytes: settings.size });
      break;
    case 'failed':
      log('warn', 'tftp.failed', {
        ...stats,
        bytes: Math.min(settings.size, transfer.acked * settings.blksize),
        reason: outcome.reason,
      });
      break;
  }
}

async function find(context: TftpContext, name: string, client: Ipv4): Promise<TftpFile | undefined> {
  const path = servedPath(name);
  if (path === undefined) return undefined;
  const found = await context.source(path, client);
  const lowercase = path.toLowerCase(); // ROMs limited to 8.3 names send uppercase
  return found === undefined && lowercase !== path ? context.source(lowercase, client) : found;
}

async function write(
  context: TftpContext,
  incoming: IncomingRequest,
  mode: Mode,
  onStart: (ongoing: ActiveTransfer) => void,
): Promise<void> {
  const { request, client, peer } = incoming;
  const { log, clock } = context;
  const path = servedPath(request.file);
  const destination = path === undefined ? undefined : await context.upload?.(path, client);
  if (destination === undefined) {
    context.logRateLimited('warn', 'tftp.refused', {
      client,
      file: printable(request.file),
      reason: 'the client wants to upload a file',
    });
    context.refuse(
      peer,
      errorCodes.access,
      context.upload === undefined ? 'This server is read-only' : 'You may not write here',
    );
    return;
  }
  const settings = negotiateUpload(request.options, context.optionLimits());
  const file = await tryOpenUpload(context, incoming, destination, settings.announced);
  if (file === undefined) return;
  const convert = mode === 'netascii' ? netasciiReader() : (chunk: Buffer) => chunk;
  const endpoint = await openEndpoint(context, peer, () => file.discard());
  const receiver = new Receiver({ settings, file, convert, endpoint, clock });
  onStart(receiver);
  const { outcome, reception } = await receiver.outcome;
  const stats = {
    ...transferFields(context, incoming, settings),
    retransmits: reception.repeats,
    bytes: reception.bytes,
  };
  if (outcome.kind === 'done') log('info', 'tftp.stored', { ...stats, into: destination.directory });
  else log('warn', 'tftp.failed', { ...stats, reason: outcome.reason });
  await receiver.ended;
}

/** Returns undefined after refusing the upload with an ERROR packet. */
async function tryOpenUpload(
  context: TftpContext,
  incoming: IncomingRequest,
  destination: UploadTarget,
  announced: number | undefined,
): Promise<UploadFile | undefined> {
  const { client, peer, request } = incoming;
  try {
    return await openUpload(destination, announced);
  } catch (error) {
    const { code, message } = storageError(error);
    if (code === undefined) throw error;
    context.logRateLimited('warn', 'tftp.refused', {
      client,
      file: printable(request.file),
      reason: errorMessage(error),
    });
    context.refuse(peer, code, message);
    return undefined;
  }
}

/** Opens the transfer socket, closing the file on failure. */
async function openEndpoint(
  context: TftpContext,
  peer: TftpClient,
  close: () => Promise<void>,
): Promise<TransferSocket> {
  try {
    return await context.endpoint(peer);
  } catch (error) {
    await close();
    throw error;
  }
}

function transferFields(
  context: TftpContext,
  { client, request, at }: IncomingRequest,
  settings: NegotiatedOptions,
): Fields {
  const seconds = (context.clock.now() - at) / 1000;
  return { client, file: printable(request.file), seconds, blksize: settings.blksize, window: settings.windowsize };
}

/** Sanitizes an untrusted name for a terminal. */
function printable(name: string): string {
  return Buffer.from(name, 'latin1').toString('utf8').replace(/\p{C}/gu, '?').slice(0, 200);
}
