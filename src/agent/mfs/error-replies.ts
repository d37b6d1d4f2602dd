// Encodes NFSv3 error replies: a status followed by absent attributes. RFC 1813 3.3.
import type { ByteWriter } from '../../base/bytes.ts';
import { type ErrorStatus, statusNumbers } from '../../nfs/status.ts';
import type { Body } from '../../rpc/message.ts';

/**
 * Words after the status, by number of procedure from NULL to COMMIT: an absent post_op_attr takes one word, an absent
 * wcc_data two.
 */
const paddingWords = [0, 0, 2, 1, 1, 1, 1, 2, 2, 2, 2, 2, 2, 2, 4, 3, 1, 1, 1, 1, 1, 2];

export function refusedBody(procedure: number, status: ErrorStatus): Body {
  return {
    encode(writer: ByteWriter) {
      if (procedure === 0) return;
      writer.u32(statusNumbers[status]);
      writer.zeros(4 * (paddingWords[procedure] ?? 0));
    },
  };
}

/** Refuses a MNT call of the MOUNT protocol, whose result is then mountstat3 alone. */
export function refusedMount(status: 'ACCES' | 'IO' | 'NOENT'): Body {
  return { encode: (writer) => writer.u32(statusNumbers[status]) };
}
