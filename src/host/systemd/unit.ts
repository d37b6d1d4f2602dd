// Generates a least-privilege systemd service for `farm serve`: systemd.service(5), systemd.exec(5).

import type { FarmError } from '../../base/errors.ts';
import type { Farm } from '../../config/farm.ts';
import serviceTemplate from './farm.service.hbs' with { type: 'text' };
import { type FeatureUnits, networkCapabilities, type ServiceNeeds } from './feature-units.ts';
import { commandLine, escapeSpecifiers, quotedWord } from './quoting.ts';
import { farmValues, type UnitFile, unitFile } from './unit-file.ts';

export interface UnitOptions {
  /** The program and its first arguments, with absolute paths. */
  readonly program: readonly string[];
  /** The user that runs the server; undefined for root. */
  readonly user: string | undefined;
  /** Names of the socket units of `farm unit --sockets`. */
  readonly sockets?: readonly string[];
  /** Further paths that the service may write to, because links put parts of the farm there. */
  readonly linked?: readonly string[];
  /** True if this machine has the group `shadow`. A unit that names a missing group does not start. */
  readonly hasShadowGroup?: boolean;
  /** URL shown by `systemctl status`. */
  readonly doc?: string;
}

/** Needed even with socket activation: the server opens raw and ARP sockets as NICs appear. */
const rawSocketCapabilities = ['CAP_NET_RAW'];

/** Shared paths store arbitrary owners, modes, set-id bits and device files. */
const fileCapabilities = ['CAP_CHOWN', 'CAP_DAC_OVERRIDE', 'CAP_FOWNER', 'CAP_FSETID', 'CAP_MKNOD'];

/** What ProtectHome= covers. It wins over ReadWritePaths= for these, but not for a directory below them. */
const homes = ['/home', '/root', '/run/user'];

/** The farm settings that affect its unit. Profiles matter only in whether they share paths. */
type UnitFarm = Pick<Farm, 'directory' | 'name' | 'usersFromServer'> & {
  readonly profiles: readonly { readonly shared: readonly unknown[] }[];
};

export interface ServiceUnits {
  /** farm.service, and then the units of the features. */
  readonly units: readonly UnitFile[];
  /** The names of the features' units that this farm does not need. */
  readonly needless: readonly string[];
  readonly installRefusal: FarmError | undefined;
}

export function serviceUnits(farm: Farm, features: readonly FeatureUnits[], options: UnitOptions): ServiceUnits {
  const needs = features.map((feature) => feature.serviceNeeds(farm, options.user));
  const installRefusal = refusalOf(needs);
  const others = features.flatMap(
    (feature) => feature.units?.(farm, options.program, installRefusal === undefined) ?? [],
  );
  const needless = features
    .flatMap(({ unitNames = [] }) => unitNames)
    .filter((name) => !others.some((unit) => unit.name === name));
  return { units: [serverUnit(farm, options, needs), ...others], needless, installRefusal };
}

function refusalOf(needs: readonly ServiceNeeds[]): FarmError | undefined {
  return needs.find(({ installRefusal }) => installRefusal !== undefined)?.installRefusal;
}

function serverUnit(
  farm: UnitFarm,
  { program, user, sockets = [], linked = [], hasShadowGroup = false, doc }: UnitOptions,
  needs: readonly ServiceNeeds[],
): UnitFile {
  const { directory } = farm;
  const isSharing = farm.profiles.some(({ shared }) => shared.length > 0);
  const capabilities = [
    ...new Set([
      ...(sockets.length === 0 ? networkCapabilities : rawSocketCapabilities),
      ...(user === undefined || isSharing ? fileCapabilities : []),
      ...needs.flatMap((each) => each.capabilities ?? []),
    ]),
  ];
  const closedHomes = homes.filter((home) => ![directory, ...linked].includes(home));
  const inTemporary = [directory, ...linked, ...program].some((path) => /^\/(?:var\/)?tmp(?:\/|$)/.test(path));
  // /etc/shadow is also needed to detect disabled accounts. The capabilities granted for shared paths already allow
  // reading it.
  const readsShadow =
    farm.usersFromServer !== undefined && (farm.usersFromServer.passwords || (hasShadowGroup && !isSharing));
  return unitFile('farm.service', serviceTemplate, {
    ...farmValues(farm, program),
    doc,
    serve: commandLine(['serve', ...needs.flatMap(({ options = [] }) => options)]),
    sockets: sockets.join(' '),
    user: user && escapeSpecifiers(user),
    capabilities: capabilities.join(' '),
    readsShadow,
    // With the minus, systemd starts the server if such a disk is absent, but not if it is mounted and has failed.
    writablePaths: [directory, ...linked.map((path) => `-${path}`)].map(quotedWord).join(' '),
    protectsHomes: closedHomes.length === homes.length,
    closedHomes: closedHomes.map((home) => `-${home}`).join(' '),
    featureSettings: needs.flatMap(({ settings = [] }) => settings),
    inTemporary,
    usesDevices: isSharing || needs.some((each) => each.usesDevices === true),
    startsAtBoot: refusalOf(needs) === undefined,
  });
}
