// The paragraph about the seal in `farm status`.
import { foldNames } from '../../config/host-range.ts';
import type { FarmStatus } from '../../nodes/machines/status.ts';

/** Says which nodes of a sealed farm are attested. */
export function sealText({ seal, nodes }: FarmStatus): string {
  if (seal === undefined) return '';
  const group = (title: string, attested: boolean | undefined, tpmFailed?: true): readonly string[] => {
    const names = nodes.flatMap((node) =>
      node.seal?.attested === attested && (attested !== false || node.seal?.tpmFailed === tpmFailed) ? [node.name] : [],
    );
    return names.length === 0 ? [] : [`${title}: ${foldNames(names)}.`];
  };
  const groups = [
    ...group('Attested by a TPM', true),
    ...group('No TPM', false),
    ...group('TPM does not sign', false, true),
    ...group('Not enrolled yet', undefined),
  ];
  return `\n${seal.isSealed ? ['Sealed.', ...groups].join(' ') : 'Not sealed.'}\n`;
}
