// The part that watches for devices without a driver or firmware. udev may load a driver long after the boot.
import { errorMessage } from '../../base/errors.ts';
import type { LackingDevice } from '../../cluster/messages/server/facts.ts';
import { LackingDevices, resolveAlias } from '../machine/lacking-devices.ts';
import { MissingFirmware, openKernelLog } from '../machine/missing-firmware.ts';
import type { Part, Wiring } from '../wiring.ts';

/** The first look waits until the boot is over. */
const firstLookMs = 15_000;
const lookIntervalMs = 30_000;

export interface DeviceWatcher extends Part {
  /** Returns undefined if there are none. */
  lacking(): readonly LackingDevice[] | undefined;
}

/** The drivers of a machine that farm has not booted do not come from an image. */
export function watchDevices({ settings, log }: Wiring): DeviceWatcher {
  if (settings.booted.server === undefined) return { lacking: () => undefined };
  const kernelLog = openKernelLog();
  const firmware = new MissingFirmware('/lib/firmware');
  const devices = new LackingDevices({ sys: '/sys', firmware, driversOf: resolveAlias });
  let lacking: readonly LackingDevice[] = [];
  let hasLeft = false;
  let timer = setTimeout(() => void look(), firstLookMs);

  async function look(): Promise<void> {
    try {
      for (const record of kernelLog?.read() ?? []) firmware.take(record);
      lacking = await devices.find();
      if (!hasLeft) timer = setTimeout(() => void look(), lookIntervalMs);
    } catch (error) {
      log('error', 'devices.unknown', { reason: errorMessage(error) });
    }
  }

  return {
    lacking: () => (lacking.length === 0 ? undefined : lacking),
    leave() {
      if (!hasLeft) kernelLog?.close();
      hasLeft = true;
      clearTimeout(timer);
    },
  };
}
