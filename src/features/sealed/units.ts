// The privileges that the server's unit needs for the tunnels.

import { trustInForce } from '../../config/trust-in-force.ts';
import { type FeatureUnits, networkCapabilities } from '../../host/systemd/feature-units.ts';
import { isSealed, sealedTrust } from './trust.ts';

export const units: FeatureUnits = {
  serviceNeeds: (farm) =>
    // Running nodes keep their tunnels after `sealed: false`, also through a restart.
    isSealed(farm) || trustInForce(farm.directory) === sealedTrust.name
      ? {
          capabilities: networkCapabilities,
          // wireguard-go needs this directory and /dev/net/tun, on a kernel without WireGuard.
          settings: ['RuntimeDirectory=wireguard', 'RuntimeDirectoryPreserve=yes'],
          usesDevices: true,
        }
      : {},
};
