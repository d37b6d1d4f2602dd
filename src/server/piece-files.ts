// Answers farm-pack's requests for pieces of a boot pack or a packed root. A streamed root makes thousands, long after
// its boot, so they bypass the tracking of boots and share an open file.
import { openBelow } from '../base/files/open-below.ts';
import { SerialQueue } from '../base/serial-queue.ts';
import type { HttpResponse } from '../boot/http/responses.ts';
import type { HttpRequest } from '../boot/http/server.ts';
import { imagesDirectory } from '../config/directory.ts';
import { bootPackFile } from '../image/manifest.ts';
import type { Images } from '../image-store/images.ts';

const piecePath = /^\/images\/([a-z0-9][a-z0-9._-]*\/[0-9a-f]{12})\/(boot\.pack|root\.squashfs)$/;

/** The longest range that is read in one go. The route of boot files serves longer ones. */
const maxRangeBytes = 1 << 20;

/** A file is opened again after this time, since it may have been repaired or removed. */
const openMs = 2000;

type OpenFile = Awaited<ReturnType<typeof openBelow>>;

export class PieceFiles {
  private readonly directory: string;
  private readonly images: Pick<Images, 'exists' | 'packedRoot'>;
  private readonly files = new Map<string, OpenFile>();
  /** Node.js has four I/O threads, and a slow disk must leave some for the journals. */
  private readonly disk = new SerialQueue();

  constructor(farmDirectory: string, images: Pick<Images, 'exists' | 'packedRoot'>) {
    this.directory = imagesDirectory(farmDirectory);
    this.images = images;
  }

  /** Returns undefined unless this is a request for pieces of a public file that exists. */
  async answer({ method, path, headers }: HttpRequest): Promise<HttpResponse | undefined> {
    const [, version, name] = piecePath.exec(path) ?? [];
    if (version === undefined || name === undefined) return undefined;
    if (method !== 'GET' || headers['user-agent'] !== 'farm-pack') return undefined;
    const [, start, end] = /^bytes=(\d{1,12})-(\d{1,12})$/.exec(headers.range ?? '') ?? [];
    const first = Number(start);
    const length = Number(end) + 1 - first;
    if (!(length > 0 && length <= maxRangeBytes)) return undefined;
    return await this.disk.run(async () => {
      const file = this.files.get(`${version}/${name}`) ?? (await this.open(version, name));
      if (file === undefined || first + length > file.stats.size) return undefined;
      const { buffer, bytesRead } = await file.handle.read(Buffer.allocUnsafeSlow(length), 0, length, first);
      return { kind: 'part', bytes: buffer.subarray(0, bytesRead), first, size: file.stats.size };
    });
  }

  private async open(version: string, name: string): Promise<OpenFile> {
    const isPublic =
      name === bootPackFile || (this.images.exists(version) && this.images.packedRoot(version)?.isPublic);
    const path = `${version}/${name}`;
    const file = isPublic ? await openBelow(this.directory, path) : undefined;
    if (file === undefined) return undefined;
    this.files.set(path, file);
    const close = (): Promise<void> => {
      this.files.delete(path);
      return file.handle.close();
    };
    setTimeout(() => void this.disk.run(close), openMs).unref();
    return file;
  }
}
