// Collects the disk reports of the NFS processes and merges them. It touches no disk, and waits for no hung process.
import { relative } from 'node:path';
import { deviceName, majorAndMinor } from '../base/disk/device-name.ts';
import { sumByClient } from '../base/disk/disk-load.ts';
import type { DiskReport } from '../base/disk/disk-queue.ts';
import { examined } from '../base/files/mounts.ts';
import { isWithin } from '../base/files/paths.ts';
import type { DiskActivity, ServedDisk } from '../config/disks/activity.ts';
import type { Bottleneck } from '../config/disks/bottleneck.ts';

/** The wait for an NFS process's report. With the wait for a reload, this stays below the timeout of commands. */
const replyTimeoutMs = 1500;

/** The reports of one NFS process, and the counters of those that it has replaced. */
export class ProcessDisks {
  /** From the last report of the running process. */
  bottlenecks: readonly Bottleneck[] = [];
  private readonly sendRequest: () => boolean;
  private latest: readonly DiskReport[] = [];
  private ofEnded: readonly DiskReport[] = [];
  private requestedAt: number | undefined;
  private reply = Promise.resolve();
  private onReply: (() => void) | undefined;

  /** `sendRequest` returns false if no process is ready. */
  constructor(sendRequest: () => boolean) {
    this.sendRequest = sendRequest;
  }

  /** Callers share one request, so that none pile up at a hung process. Its counters keep their last values. */
  async collect(): Promise<{ readonly reports: readonly DiskReport[]; readonly unresponsiveSeconds: number }> {
    if (this.requestedAt === undefined && this.sendRequest()) {
      this.requestedAt = performance.now();
      this.reply = new Promise((resolve) => {
        this.onReply = resolve;
        setTimeout(resolve, replyTimeoutMs).unref();
      });
    }
    await this.reply;
    const { requestedAt, latest, ofEnded } = this;
    if (requestedAt === undefined) return { reports: [...ofEnded, ...latest], unresponsiveSeconds: 0 };
    return { reports: this.counters(), unresponsiveSeconds: (performance.now() - requestedAt) / 1000 };
  }

  receive(reports: readonly DiskReport[], bottlenecks: readonly Bottleneck[] = []): void {
    this.bottlenecks = bottlenecks;
    this.latest = reports;
    this.requestedAt = undefined;
    this.onReply?.();
  }

  /** Keeps the counters, because Prometheus would take a sum that falls for a restart from zero. */
  processEnded(): void {
    this.ofEnded = this.counters();
    this.receive([]);
  }

  private counters(): readonly DiskReport[] {
    const idle = { pending: 0, saturation: 0, stalledSeconds: 0, recentBusySeconds: {} };
    return mergeByDevice([...this.ofEnded, ...this.latest]).map((report) => ({ ...report, ...idle }));
  }
}

interface FarmNames {
  readonly directory: string;
  readonly nodeAt: (address: string) => string | undefined;
}

export async function collectDiskActivity(processes: readonly ProcessDisks[], names: FarmNames): Promise<DiskActivity> {
  const collected = await Promise.all(processes.map((each) => each.collect()));
  return {
    disks: mergeByDevice(collected.flatMap(({ reports }) => reports)).map((report) => withNames(report, names)),
    unresponsiveSeconds: Math.max(0, ...collected.map(({ unresponsiveSeconds }) => unresponsiveSeconds)),
    bottlenecks: processes.flatMap(({ bottlenecks }) => bottlenecks),
    processes: processes.length,
  };
}

function mergeByDevice(reports: readonly DiskReport[]): readonly DiskReport[] {
  return [...new Set(reports.map(({ device }) => device))].map((device) =>
    reports.filter((report) => report.device === device).reduce(merge),
  );
}

function merge(a: DiskReport, b: DiskReport): DiskReport {
  return {
    device: a.device,
    directories: [...new Set([...a.directories, ...b.directories])],
    jobs: a.jobs + b.jobs,
    waitSeconds: a.waitSeconds + b.waitSeconds,
    pending: a.pending + b.pending,
    busySeconds: sumByClient([a.busySeconds, b.busySeconds]),
    recentBusySeconds: sumByClient([a.recentBusySeconds, b.recentBusySeconds]),
    // Processes wait for a busy disk at the same time, so a sum would exaggerate.
    saturation: Math.max(a.saturation, b.saturation),
    stalledSeconds: Math.max(a.stalledSeconds, b.stalledSeconds),
  };
}

function withNames(report: DiskReport, { directory, nodeAt }: FarmNames): ServedDisk {
  const { device, directories, busySeconds, recentBusySeconds, ...figures } = report;
  return {
    ...figures,
    device: examined(() => deviceName(BigInt(device)), majorAndMinor(BigInt(device))),
    directories: directories
      .filter((path) => !directories.some((other) => other !== path && isWithin(path, other)))
      .map((path) => (isWithin(path, directory) ? relative(directory, path) : path))
      .sort(),
    nodes: Object.entries(busySeconds).map(([client, seconds]) => ({
      name: nodeAt(client) ?? client,
      busySeconds: seconds,
      recentBusySeconds: recentBusySeconds[client] ?? 0,
    })),
  };
}
