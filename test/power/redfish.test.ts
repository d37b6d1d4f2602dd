// Tests Redfish power control against an HTTPS service and against misbehaving services.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { FarmError } from '../../src/base/errors.ts';
import type { PowerCommand } from '../../src/power/command.ts';
import { powerByRedfish, runSystemCommand } from '../../src/power/redfish.ts';
import type { RedfishTransport } from '../../src/power/redfish-response.ts';
import { expiredCertificate, renewedCertificate, serverCertificate } from '../boot/http/certificates.ts';
import { assertInTime } from '../support/fuzz.ts';
import { RedfishService } from '../support/redfish-service.ts';

const directory = mkdtempSync(join(tmpdir(), 'farm-redfish-'));
const systems = '/redfish/v1/Systems';
const reset = `${systems}/1/Actions/ComputerSystem.Reset`;
let service: RedfishService;

beforeAll(() => {
  writeFileSync(join(directory, 'bmc'), 'geheim\n', { mode: 0o600 });
  writeFileSync(join(directory, 'wrong'), 'falsch\n', { mode: 0o600 });
  writeFileSync(join(directory, 'ca.pem'), serverCertificate);
});
beforeEach(async () => {
  service = await new RedfishService().listen();
});
afterEach(() => service.close());
afterAll(() => rmSync(directory, { recursive: true }));

const give = (order: PowerCommand, more: object = {}) =>
  powerByRedfish(
    { kind: 'redfish', address: service.address, user: 'admin', password_file: 'bmc', ca: 'ca.pem', ...more },
    order,
    directory,
  );
const failure = (reason: RegExp) => ({ kind: 'failed', reason: expect.stringMatching(reason) });
const told = (detail: string) => ({ kind: 'told', detail });

function answering(resourceAt: (link: string) => unknown): RedfishTransport {
  return async ({ link }) => ({
    url: new URL(`https://${service.address}`),
    status: 200,
    headers: {},
    text: JSON.stringify(resourceAt(link)),
  });
}

describe('power by Redfish', () => {
  it.each([
    ['On', 'status', [], { kind: 'state', state: 'on' }],
    ['Off', 'status', [], { kind: 'state', state: 'off' }],
    ['PoweringOn', 'status', [], { kind: 'state', state: 'unknown', detail: 'PowerState PoweringOn' }],
    ['Off', 'on', ['On'], { kind: 'told', detail: 'On' }],
    ['On', 'on', [], { kind: 'told', detail: 'is on already' }],
    ['On', 'off', ['ForceOff'], { kind: 'told', detail: 'ForceOff' }],
    ['On', 'shutdown', ['GracefulShutdown'], { kind: 'told', detail: 'GracefulShutdown' }],
    ['On', 'cycle', ['ForceRestart'], { kind: 'told', detail: 'ForceRestart' }],
    ['Off', 'cycle', ['On'], { kind: 'told', detail: 'On' }],
  ] as const)('a system that is %s, %s: %j', async (state, order, resets, outcome) => {
    service.states.set('1', state);
    expect(await give(order)).toEqual(outcome);
    expect(service.resets).toEqual(resets);
  });

  it('skips certificate verification only if farm.yaml says so', async () => {
    expect(await give('status', { ca: undefined })).toMatchObject(
      failure(/certificate of 127\.0\.0\.1 is not trusted/),
    );
    expect(await give('status', { ca: undefined, insecure: true })).toEqual({ kind: 'state', state: 'off' });
  });

  it('accepts the exact certificate in `ca`, even if expired or in a CRLF bundle', async () => {
    service.present(expiredCertificate);
    writeFileSync(join(directory, 'own.pem'), `${renewedCertificate}${expiredCertificate}`.replaceAll('\n', '\r\n'));
    expect(await give('status', { ca: 'own.pem' })).toEqual({ kind: 'state', state: 'off' });
  });

  it('sends no password to a BMC whose certificate does not match `ca`', async () => {
    service.present(renewedCertificate);
    expect(await give('status', { password_file: 'wrong' })).toMatchObject(
      failure(/certificate of 127\.0\.0\.1 is not trusted/),
    );
    expect(service.wrongPasswords).toBe(0);
  });

  it.each([
    [{ message: 'The fan is broken.' }, /status 409: The fan is broken\.$/],
    [
      {
        message: 'See below.',
        '@Message.ExtendedInfo': [{ MessageId: 'Fan.1.Broken', Message: 'The fan is broken.' }],
      },
      /409: The fan is broken\.$/,
    ],
    [{ message: 'See below.', '@Message.ExtendedInfo': [{ MessageId: 'Fan.1.Broken' }] }, /409: Fan\.1\.Broken$/],
  ])('quotes the most specific message in %j', async (error, errorText) => {
    service.odd.set(reset, { status: 409, body: { error } });
    expect(await give('on')).toMatchObject(failure(errorText));
  });

  it('shows the state of a system that cannot be switched', async () => {
    service.odd.set(`${systems}/1`, { status: 200, body: { PowerState: 'On' } });
    expect(await give('status')).toEqual({ kind: 'state', state: 'on' });
    expect(await give('off')).toMatchObject(failure(/has no Reset action/));
  });

  it('pushes the button only if the state is known', async () => {
    service.allowed = ['PushPowerButton'];
    expect(await give('on')).toEqual(told('PushPowerButton'));
    service.states.set('1', 'PoweringOn');
    expect(await give('on')).toMatchObject(failure(/has no On or ForceOn$/));
  });

  it('chooses from the ActionInfo values, and falls back to the usual one', async () => {
    service.hasActionInfo = true;
    service.states.set('1', 'On');
    expect(await give('cycle')).toEqual(told('ForceRestart'));
    service.odd.set(`${systems}/1/ResetActionInfo`, { status: 404 });
    expect(await give('off')).toEqual(told('ForceOff'));
  });

  it.each([
    ['no JSON', 'hello', /is not JSON/],
    ['no collection', {}, /Members/],
    ['no system', { Members: [] }, /0 computer systems/],
    ['too much', ' '.repeat(2 ** 20 + 1), /more than 1048576 bytes/],
  ])('refuses a service that responds with %s', async (_name, body, errorText) => {
    service.odd.set(systems, { status: 200, body });
    expect(await give('on')).toMatchObject(failure(errorText));
  });

  it('finds a system on any result page, and requires a choice if there are several', async () => {
    for (const id of 'abcd') service.states.set(id, 'Off');
    expect(await give('on')).toMatchObject({
      reason: 'the controller has 5 computer systems',
      remedy: expect.stringContaining('1, a, b, c, d'),
    });
    expect(await give('on', { system: 'e' })).toMatchObject(failure(/no computer system e/));
    await give('on', { system: 'd' });
    expect([...service.states.values()]).toEqual(['Off', 'Off', 'Off', 'Off', 'On']);
  });

  it('gives up on endless pagination', async () => {
    const transport = answering(() => ({ Members: [], 'Members@odata.nextLink': systems }));
    await expect(runSystemCommand(transport, 'on', undefined)).rejects.toThrow('more than 100 pages');
  });

  it('follows redirects, but not loops', async () => {
    for (const path of [systems, reset])
      service.odd.set(path, { status: 308, headers: { location: `https://${service.address}${path}/` } });
    expect(await give('on')).toEqual(told('On'));
    service.odd.set(systems, { status: 308, headers: { location: systems } });
    expect(await give('on')).toMatchObject(failure(/more than 3 times/));
  });

  it('follows no link or redirect to another service', async () => {
    const other = await new RedfishService().listen();
    try {
      service.odd.set(systems, { status: 200, body: { Members: [{ '@odata.id': `//${other.address}${systems}/1` }] } });
      expect(await give('on')).toMatchObject(failure(/leads to another service/));
      service.odd.set(systems, { status: 307, headers: { location: `https://${other.address}${systems}` } });
      expect(await give('on')).toMatchObject(failure(/leads to another service/));
    } finally {
      await other.close();
    }
  });

  it('turns any response into an outcome or a FarmError', async () => {
    const lists = fc.oneof(fc.jsonValue(), fc.constant({ Members: [{ '@odata.id': '/1' }] }));
    await assertInTime(
      fc.property(lists, fc.jsonValue(), async (list, system) => {
        const transport = answering((link) => (link === systems ? list : system));
        await runSystemCommand(transport, 'on', undefined).catch((error) => expect(error).toBeInstanceOf(FarmError));
      }),
      { most: 100, milliseconds: 500 },
    );
  });
});

describe('a Redfish service that demands an ETag', () => {
  it.each<[string, RedfishService['etag']]>([
    ['the tag of its header', { place: 'header', shown: ['W/"1"'], needed: 'W/"1"' }],
    ['the tag of its body', { place: 'body', shown: ['"1"'], needed: '"1"' }],
    ['the new tag after a change', { place: 'header', shown: ['"1"', '"1"', '"2"'], needed: '"2"' }],
    ['a strong tag if it refuses its own weak one', { place: 'header', shown: ['W/"1"'], needed: '"1"' }],
  ])('gets %s', async (_name, etag) => {
    service.etag = etag;
    expect(await give('on')).toEqual(told('On'));
    expect(service.resets).toEqual(['On']);
  });

  it('causes an error if no tag matches', async () => {
    service.etag = { place: 'header', shown: ['"1"'], needed: '"2"' };
    expect(await give('on')).toMatchObject(failure(/status 412: The ETag does not match/));
  });
});

describe('logging in to a Redfish service', () => {
  it.each([
    ['no session where Basic authentication works', undefined, 0],
    ['one session where it does not', 100, 1],
    ['another session when the first expires before the Reset', 2, 2],
    ['a session for each request if they expire at once', 1, 3],
  ])('opens %s, and leaves none open', async (_name, life, logins) => {
    service.sessionLife = life;
    expect(await give('on')).toEqual(told('On'));
    expect([service.resets, service.logins, service.sessions.size]).toEqual([['On'], logins, 0]);
  });

  it.each([undefined, 100])('tries a wrong password once (session lifetime: %s)', async (life) => {
    service.sessionLife = life;
    expect(await give('on', { password_file: 'wrong' })).toMatchObject(failure(/refuses user admin/));
    expect(service.wrongPasswords).toBe(1);
  });

  it('gives up if a new session is refused too', async () => {
    service.sessionLife = 0;
    expect(await give('on')).toMatchObject(failure(/refuses user admin/));
    expect(service.logins).toBe(1);
  });

  it('names the role that the user lacks, and logs out', async () => {
    service.sessionLife = 100;
    service.odd.set(reset, { status: 403 });
    expect(await give('on')).toMatchObject({ kind: 'failed', remedy: expect.stringContaining('role Operator') });
    expect(service.sessions.size).toBe(0);
  });

  it('reports a session left open, and the command as successful', async () => {
    service.sessionLife = 100;
    service.odd.set('/redfish/v1/SessionService/Sessions/t1', { status: 500 });
    expect(await give('on')).toEqual(told(expect.stringMatching(/^On \(the session stays open: .* status 500\)$/)));
  });
});
