// Gathers what `farm doctor` needs to know about a sealed farm.

import { imagesLacking } from '../../doctor/images-lacking.ts';
import type { DoctorCheck } from '../../feature.ts';
import { sealFindings } from './findings.ts';
import { isSealed } from './trust.ts';
import { trustFindings } from './trust-findings.ts';
import { missingTunnelPackages } from './wireguard.ts';

export const doctor: DoctorCheck = async ({ farm, status }) => [
  ...sealFindings(farm, {
    missingPackages: isSealed(farm) ? await missingTunnelPackages() : [],
    imagesWithoutTunnel: isSealed(farm) ? imagesLacking(farm, 'opensTunnel') : [],
    status,
  }),
  ...trustFindings(farm, status.nodes),
];
