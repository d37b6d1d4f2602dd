// Asks a network's other DHCP servers as PCs would. It sends only DISCOVER, which takes no lease (RFC 2131 3.1).
import { randomInt } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import type { Ipv4 } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { openDhcpChannel } from './channel.ts';
import { type DhcpProbe, readOffer } from './offers.ts';
import { type ProbeMachine, probePacket, requestsOf, strangerAt } from './requests.ts';
import { Survey, type SurveyOptions } from './survey.ts';

export interface ProbeOptions extends SurveyOptions {
  readonly nic: string;
  /** The farm's address in this network. */
  readonly server: Ipv4;
  /** The probe asks as the first of these, and as a few more if nobody answers. */
  readonly nodes: readonly ProbeMachine[];
  /** True if farm's own DHCP service has the address `server`, so that no other program can answer from it. */
  readonly isServedByFarm: boolean;
}

const pollIntervalMs = 50;
/**
 * The time before a request is repeated. ISC's server drops a machine's further requests while it pings for the first.
 */
const retransmitMs = 1500;
/** Keeps a burst under the 15 requests per second above which many switches shut a port. */
const maxFurtherNodes = 4;
/** ROMs count 4 s for each try. Some servers wait for a second try (`min-secs` of ISC, the delay of WDS). */
const secsPerTry = 4;

export async function probeDhcp(options: ProbeOptions): Promise<DhcpProbe> {
  const survey = new Survey(options);
  try {
    await runSurvey(survey, options);
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    return { kind: 'unheard', why: error.message };
  }
  const nodes = [...new Set(survey.requests.flatMap(({ node }) => node ?? []))];
  return { kind: 'heard', nodes, offers: survey.offers };
}

async function runSurvey(survey: Survey, { nic, server, nodes, isServedByFarm }: ProbeOptions): Promise<void> {
  // A request's xid is this number plus its index.
  const firstXid = randomInt(2 ** 31);
  let startMs = 0;
  const elapsedMs = (): number => performance.now() - startMs;
  const channel = await openDhcpChannel(nic, !isServedByFarm, (packet, source) => {
    const request = survey.requests[packet.xid - firstXid];
    const offer = request && readOffer(packet, source, request);
    if (request === undefined || offer === undefined || (isServedByFarm && offer.server === server)) return;
    survey.hear(request, offer, elapsedMs());
  });
  try {
    survey.ask(requestsOf([...nodes.slice(0, 1), strangerAt(channel.nicAddress)]));
    const further = nodes.slice(1, 1 + maxFurtherNodes).map((node) => ({ ...node, client: 'bios' as const }));
    startMs = performance.now();
    for (let tries = 0; !survey.isOver(elapsedMs()); await delay(pollIntervalMs)) {
      if (elapsedMs() < tries * retransmitMs) continue;
      if (survey.isSilent(elapsedMs())) survey.ask(further.splice(0));
      for (const request of survey.unanswered)
        channel.send(probePacket(request, server, firstXid + survey.requests.indexOf(request), tries * secsPerTry));
      tries = Math.max(tries + 1, Math.ceil(elapsedMs() / retransmitMs));
    }
  } finally {
    await channel.close();
  }
}
