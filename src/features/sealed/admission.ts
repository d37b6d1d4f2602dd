// Decides whether a machine that asks for a tunnel is the node that it claims to be.

export interface TunnelRequest {
  readonly node: string;
  /** The fingerprint of the node's TPM; null if it was enrolled without one, undefined if it is not enrolled. */
  readonly enrolled: string | null | undefined;
  /** The fingerprint of the TPM that has signed the request, if any. */
  readonly quotedBy: string | undefined;
  /** True if the machine claims to have a TPM that does not sign. This changes only the text of a refusal. */
  readonly tpmFailed?: boolean | undefined;
  /** False if the server would have seen the node's initramfs ask for an address, and has not. */
  readonly followsDhcp: boolean;
}

export type Admission =
  /** `needsSilence`: nothing proves that this is the node, so its last boot's tunnel must be dead. */
  | { readonly kind: 'admit'; readonly tpm: string | null; readonly needsSilence: boolean }
  | { readonly kind: 'refuse'; readonly reason: string; readonly hint?: string };

export function admit({ node, enrolled, quotedBy, tpmFailed, followsDhcp }: TunnelRequest): Admission {
  if (typeof enrolled === 'string') {
    if (quotedBy === enrolled) return { kind: 'admit', tpm: enrolled, needsSilence: false };
    if (tpmFailed === true)
      return {
        kind: 'refuse',
        reason: `the TPM of this machine does not sign, and ${node} is enrolled with one`,
        hint: `the PC's screen shows the cause; switch it off and on, or to do without the TPM, run: farm node enroll ${node}`,
      };
    return {
      kind: 'refuse',
      reason: `this machine has ${quotedBy === undefined ? 'no TPM' : 'another TPM'}, and ${node} is enrolled with one`,
      hint: `if its mainboard was replaced or its TPM cleared, given a password or switched off, run: farm node enroll ${node}`,
    };
  }
  if (!followsDhcp) return { kind: 'refuse', reason: `no DHCP request came from the MAC address of ${node}` };
  // A later TPM is not enrolled by itself: it could be an intruder's, and would lock the real PC out.
  return { kind: 'admit', tpm: enrolled === undefined ? (quotedBy ?? null) : null, needsSilence: true };
}
