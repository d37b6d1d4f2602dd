// Prints farm.yaml for a report. It is rebuilt from the parsed values, so it has no comments, and only the keys whose
// schema says `public` keep their values. The file need not be valid.
import { Document, isMap, isPair, isScalar, visit } from 'yaml';
import * as z from 'zod';
import { farmSchemas, keysAt } from '../config/schema.ts';
import { optionNames } from '../protocols/dhcp/custom-options.ts';
import { removed, type TextFilter } from './text-filter.ts';

/** Returns the paths of all keys whose values a report may have. `*` stands for a name or a place in a list. */
export function reportedKeys(): readonly string[] {
  return publicPaths(farmSchemas().farm, [], false);
}

/** A public list has public items. A public map has only its short form public, since each key decides for itself. */
function publicPaths(schema: z.core.$ZodType, path: readonly string[], isInPublic: boolean): readonly string[] {
  const isPublic = isInPublic || z.globalRegistry.get(schema)?.['public'] === true;
  const own = isPublic ? [path.join('.')] : [];
  const { def } = (schema as z.core.$ZodTypes)._zod;
  switch (def.type) {
    case 'object':
      return [
        ...own,
        ...Object.entries(def.shape).flatMap(([key, value]) => publicPaths(value, [...path, key], false)),
      ];
    case 'record':
      return publicPaths(def.valueType, [...path, '*'], false);
    case 'array':
      return publicPaths(def.element, [...path, '*'], isPublic);
    case 'union':
      return def.options.flatMap((option) => publicPaths(option, path, isPublic));
    case 'pipe':
      return [def.in, def.out].flatMap((side) =>
        side._zod.def.type === 'transform' ? [] : publicPaths(side, path, isPublic),
      );
    case 'unknown':
      // A function checks such a value, which may be a list, as `mac` is.
      return own.flatMap((key) => [key, `${key}.*`]);
    default:
      return 'innerType' in def ? publicPaths(def.innerType, path, isPublic) : own;
  }
}

/** The kernel arguments that concern hardware. Any other may pass a secret to a program. */
export const reportedKernelArgs: readonly string[] = [
  'acpi',
  'amd_iommu',
  'console',
  'debug',
  'intel_iommu',
  'iommu',
  'irqpoll',
  'loglevel',
  'mitigations',
  'noapic',
  'nolapic',
  'nomodeset',
  'panic',
  'pci',
  'pcie_aspm',
  'quiet',
  'splash',
];

const leftOut = '(left out)';

export function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** `config` is the parsed farm.yaml. */
export function configText(config: Readonly<Record<string, unknown>>, filter: TextFilter): string {
  const document = new Document(new ConfigFilter(filter).value(config, [], ''));
  // A line for each node, as in farm.yaml itself.
  const nodes = document.get('nodes');
  for (const node of isMap(nodes) ? nodes.items : []) if (isMap(node.value)) node.value.flow = true;
  visit(document, {
    Seq: (_key, list, path) => {
      list.flow = isPair(path.at(-1)) && list.items.every(isScalar);
    },
  });
  return document.toString({ lineWidth: 0 });
}

class ConfigFilter {
  private readonly filter: TextFilter;
  private readonly keys = new Set(reportedKeys());
  /** The maps and lists on the way to a public key. */
  private readonly parents = new Set(
    [...this.keys].flatMap((key) => key.split('.').map((_, length, parts) => parts.slice(0, length).join('.'))),
  );

  constructor(filter: TextFilter) {
    this.filter = filter;
  }

  /** `pattern` is `path` in the notation of `reportedKeys`. */
  value(value: unknown, path: readonly (string | number)[], pattern: string): unknown {
    if (value === null) return null;
    if (typeof value !== 'object') return this.keys.has(pattern) ? this.scalar(value, pattern) : leftOut;
    if (!this.parents.has(pattern)) return this.summary(value, pattern);
    if (Array.isArray(value)) return value.map((item, index) => this.value(item, [...path, index], `${pattern}.*`));
    return this.parents.has(`${pattern}.*`) ? this.namedMap(value, path, pattern) : this.map(value, path, pattern);
  }

  private scalar(value: unknown, pattern: string): unknown {
    const text = String(value);
    if (!pattern.endsWith('.kernel_args.*')) return typeof value === 'string' ? this.filter.text(text) : value;
    const args = text.split(/\s+/).map((arg) => (reportedKernelArgs.includes(arg.split('=')[0] ?? '') ? arg : removed));
    return this.filter.text(args.join(' '));
  }

  /** Describes a map or list that is left out: DHCP options by their names, and all others by their size. */
  private summary(value: object, pattern: string): string {
    const names = Object.keys(value);
    if (!/(^|\.)options$/.test(pattern) || !isRecord(value)) return `(${names.length} left out)`;
    const shown = names.map((name) => (/^\d{1,3}$/.test(name) || optionNames().includes(name) ? name : removed));
    return `(values of ${shown.join(', ')} left out)`;
  }

  /** Filters a map whose keys the user has chosen. Those of nodes, profiles and networks have aliases. */
  private namedMap(map: object, path: readonly (string | number)[], pattern: string): Map<string, unknown> {
    return new Map(
      Object.entries(map).map(([name, value], index) => [
        path.length === 1 || name === 'boot' ? this.filter.text(name) : `entry#${index + 1}`,
        this.value(value, [...path, name], `${pattern}.*`),
      ]),
    );
  }

  /** Filters a map whose keys are farm's. A key that the schema lacks may be a name in the wrong place. */
  private map(map: object, path: readonly (string | number)[], pattern: string): Map<string, unknown> {
    const known = keysAt(path);
    return new Map(
      Object.entries(map).map(([key, value], index) =>
        known.includes(key)
          ? [key, this.value(value, [...path, key], pattern === '' ? key : `${pattern}.${key}`)]
          : [`unknown key#${index + 1}`, leftOut],
      ),
    );
  }
}
