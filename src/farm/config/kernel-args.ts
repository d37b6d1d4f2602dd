// Checks the `kernel_args` of farm.yaml: they have to fit into a boot loader's menu and the kernel's command line.
import * as z from 'zod';
import { commandLineMost } from '../../boot/plan.ts';

export const kernelArgsSchema = z
  .array(z.string().regex(/^[^\s\p{Cc}]+$/u, 'expected one kernel argument an entry, without blanks and control characters'))
  .refine((words) => Buffer.byteLength(words.join(' ')) < commandLineMost, `expected less than ${commandLineMost} bytes together: Linux takes no more`);
