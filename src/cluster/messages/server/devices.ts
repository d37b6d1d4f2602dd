// A device that lacks a driver or firmware, as its node reports it. All texts are safe to print on a terminal.
import { enumOf, objectSchema, optional, textMatching } from '../../../base/schema.ts';

export const maxLackingDevices = 8;

export const driverPattern: RegExp = /^[\w-]{1,64}$/;
export const firmwarePattern: RegExp = /^\w[\w.,+@/-]{0,199}$/;

export const readLackingDevice = objectSchema({
  kind: enumOf(['network', 'graphics', 'sound', 'usb']),
  /** The vendor's and the device's number, as lspci and lsusb show them: `10ec:8127`. */
  id: textMatching(/^[0-9a-f]{4}:[0-9a-f]{4}$/),
  /** A module that is loaded for the device, but has not taken it. */
  driver: optional(textMatching(driverPattern)),
  /** The file in /lib/firmware that its driver asked for in vain. */
  firmware: optional(textMatching(firmwarePattern)),
});
export type LackingDevice = ReturnType<typeof readLackingDevice>;
