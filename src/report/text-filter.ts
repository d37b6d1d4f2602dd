// Filters free text for a public bug report: doctor's findings, log fields, error messages and kernel messages.
//
// Such text can quote a login, a full name or a file of somebody whom farm does not know, so a list of what to remove
// cannot work. The filter keeps only what it knows to be harmless: the words that the build collects, and values with
// the form of an address, a small number or a kernel symbol. Everything else becomes `***`. Pure.
import { printable } from '../base/printable.ts';

export const removed = '***';

const maxTextLength = 2000;

/** The names that the kernel and udev give to NICs. Those made from a MAC address begin with `enx`. */
const nicPattern =
  /^((eth|em|ib|br|virbr|vmbr|bond|vlan|wlan|wg|tap|tun|usb|docker|farm)\d+|(en|wl|ib)([opsfdniuvb]\d+|np\d+)+|(en|wl)x[0-9a-f]{12})(\.\d+)?$/;

const harmlessForms: readonly RegExp[] = [
  nicPattern,
  /^\d{1,5}(\.\d{1,3}){0,3}(%|[kmgt](i?b)?|ms|us|ns|[smhdw]|[kmg]hz)?$/i, // a number, version or IPv4 address
  /^\d{1,3}(\.\d{1,3}){3}([/:]\d{1,5}|-\d{1,3}(\.\d{1,3}){3})$/, // a subnet, socket or range
  /^\d{1,5}-\d{1,5}(\.\d{1,2})*(:\d\.\d)?$/, // a range of numbers, or a USB port
  /^(01-)?[0-9a-f]{2}([:-][0-9a-f]{2}){5}$/i, // a MAC address
  /^[0-9a-f]{4}:[0-9a-f]{4}$/, // a PCI or USB id
  /^([0-9a-f]{4}:)?[0-9a-f]{2}:[0-9a-f]{2}\.[0-7]$/, // a PCI slot
  /^0x[0-9a-f]{1,16}(-0x[0-9a-f]{1,16})?$/i,
  /^\d\.\d+\.\d+([-+.](\d{1,4}|deb\d+|bpo|amd64|generic|el\d+(_\d+)?|x86_64))+$/, // a kernel release
  /^(sd[a-z]\d*|(sr|md|ata|cpu|irq|tty|ttyS|fb|card|tpm|nvme|port|hwmon)\d+([np.]\d+)*)$/i, // a device
  /^[a-z_][\w.]*\+0x[0-9a-f]+\/0x[0-9a-f]+$/, // a kernel function with an offset
  /^(arch|drivers|fs|kernel|mm|net|lib|block|include|sound)\/[\w/-]+\.[ch](:\d+)?$/, // a kernel source file
  /^(\\_[A-Z0-9_]{2,3}(\.[A-Z0-9_]{1,4})*|AE_[A-Z_]+)$/, // an ACPI object or status
  /^(_[A-Z]{3}|(PNP[0-9A-F]{4}|ACPI\d{4})(:\d\d)?)$/, // an ACPI method or device
  /^\d{1,3}(\.\d{1,3}){3}:$/, // the server of an NFS path
  /^-{1,2}[a-z]?$/,
];

/** A firmware file, where a message says that it is one. */
const firmwareFile = /^[\w-]+(\/[\w.-]+)*\.(fw|bin|ucode)$/;
const beforeFirmwareFile = /\b(firmware( load for| file| patch)?|firmware: failed to load)$/i;

/** The value after such a label is removed, whatever its form. */
const secretValue = /\b((?:pass(?:word|wd)?|secret|token|pin|serial ?(?:number)?|uuid)=|serial ?(?:number)?: *)\S+/gi;

/** An error in farm.yaml quotes the wrong value, which may be a password that is a number or a plain word. */
const refusedValue = /(: expected .*?, not ).*/;

/** After a mistake in its punctuation, such a password is quoted as an unknown key, or as YAML's alias or anchor. */
const refusedKey = /(farm\.yaml(?::\d+){0,2}: )(?:(?!farm\.yaml:).)*?(: there is no such key)/g;
const yamlAlias = /(?<!\S)[*&]\S*\w\S*/g;

/** The user and password in front of a host, with or without a scheme. */
const credentials = /(?<=:\/\/)\S*@|(?<![^\s=])[^\s/=:]+:[^\s/]+@/g;

/** Directories whose entries are named by users, or after them. */
const personalDirectories: readonly string[] = ['home', 'homes', 'users', 'media', 'mfs', 'classes', '.archive'];

export interface KnownNames {
  /** The lowercase words that are kept, and pairs for words that are also names, such as `will not`. */
  readonly technical: ReadonlySet<string>;
  /** Replacements for names from this farm, such as those of nodes. A name that may be shown maps to itself. */
  readonly aliases: ReadonlyMap<string, string>;
  /** Lowercase logins and parts of full names. They are removed even if they are technical words too. */
  readonly personal: ReadonlySet<string>;
}

export class TextFilter {
  private readonly names: KnownNames;
  private readonly directory: string;

  /** `directory` is the farm's, whose path may lead through a home. */
  constructor(names: KnownNames, directory: string) {
    this.names = names;
    this.directory = directory;
  }

  /** Returns a filter that also keeps these names, such as those of a node's drivers. */
  allowing(names: readonly string[]): TextFilter {
    const aliases = new Map([...names.map((name) => [name, name] as const), ...this.names.aliases]);
    return new TextFilter({ ...this.names, aliases }, this.directory);
  }

  /** Returns one line of printable ASCII. */
  text(text: string): string {
    const words = printable(text.slice(0, maxTextLength).replace(/\s+/g, ' '))
      .replaceAll(`${this.directory}/`, 'FARM/')
      .replace(refusedValue, `$1${removed}`)
      .replace(refusedKey, `$1${removed}$2`)
      .replace(yamlAlias, removed)
      .replace(credentials, '')
      .replace(secretValue, `$1${removed}`)
      .trim()
      .split(' ');
    const kept = words.map((word, index) => {
      const [, open = '', core = '', close = ''] = /^([[({<"'`]*)(.*?)([\])}>"'`.,;:!?]*)$/.exec(word) ?? [];
      const isKept =
        this.isInPair(core, words[index - 1], words[index + 1]) ||
        (firmwareFile.test(core) && beforeFirmwareFile.test(words.slice(0, index).join(' ')));
      return `${open}${isKept ? core : this.value(core)}${close}`;
    });
    return kept.join(' ').replace(/\*{3}( \*{3})+/g, removed);
  }

  /** For text that can only be a manufacturer's, such as a model: removes just the names that farm knows. */
  label(text: string): string {
    return text
      .slice(0, 100)
      .replace(/[\p{L}\p{N}]+/gu, (word) => (this.isPersonal(word) ? removed : word))
      .replace(/[^ -~]/g, '?')
      .trim();
  }

  private isInPair(word: string, before = '', after = ''): boolean {
    const next = after.replace(/[.,;:]$/, '');
    return this.isTechnical(`${before} ${word}`) || this.isTechnical(`${word} ${next}`);
  }

  /** Filters what stands between two spaces. */
  private value(text: string): string {
    if (text === '' || this.isWhole(text)) return this.names.aliases.get(text) ?? text;
    if (/^[a-z]+:\/\//.test(text)) return this.url(text);
    const [, name, separator, value] = /^([^=,]+)([=,])(.*)$/.exec(text) ?? [];
    if (name !== undefined && value !== undefined) {
      const shown = this.value(name);
      // The value of an unknown setting may be a secret of any form.
      return shown === removed && separator === '=' ? removed : `${shown}${separator}${this.value(value)}`;
    }
    return text.includes('/') ? this.path(text) : this.compound(text);
  }

  private isWhole(text: string): boolean {
    if (this.names.aliases.has(text)) return true;
    if (this.isPersonal(text)) return false;
    return this.isTechnical(text) || harmlessForms.some((form) => form.test(text));
  }

  private isTechnical(word: string): boolean {
    return this.names.technical.has(word.toLowerCase());
  }

  private isPersonal(word: string): boolean {
    return this.names.personal.has(word.toLowerCase());
  }

  /** Drops the query, and the port after a name, since those two may be a user and a password. */
  private url(text: string): string {
    const [, scheme = '', host = '', path = ''] = /^([a-z]+):\/\/([^/?#]*)([^?#]*)/.exec(text) ?? [];
    return `${this.compound(scheme)}://${this.value(host.replace(/^([a-z][^:]*):.*/i, '$1'))}${this.path(path)}`;
  }

  /** Keeps a path up to the first unknown name, or up to a directory with homes. */
  private path(text: string): string {
    const kept: string[] = [];
    for (const name of text.split('/')) {
      const isPersonal = name !== '' && personalDirectories.includes(kept.at(-1) ?? '');
      const shown = isPersonal ? removed : this.compound(name);
      kept.push(shown);
      if (shown === removed) break;
    }
    return kept.join('/');
  }

  /** Keeps a word such as `systemd-networkd.service` or `n[1-4]` only if all of its parts are known. */
  private compound(text: string): string {
    if (text === '' || this.isWhole(text)) return this.names.aliases.get(text) ?? text;
    // Several numbers in a row may be a date of birth.
    if (this.isPersonal(text) || /\d+[-.]\d+[-.]\d+/.test(text)) return removed;
    // A name with hyphens, such as a node's, may be followed by an extension.
    const [, stem = '', extension = ''] = /^(.+?)([.:].+)$/.exec(text) ?? [];
    if (this.names.aliases.has(stem)) return `${this.compound(stem)}${this.compound(extension)}`;
    const parts = text.replace(/'s$/, '').split(/([-_.:@+*#|&\\<>()[\]'"`]+)/);
    const isKnown = parts.every((part, index) => index % 2 === 1 || part === '' || this.isWhole(part));
    if (!isKnown) return removed;
    const shown = parts.map((part) => this.names.aliases.get(part) ?? part).join('');
    return text.endsWith("'s") ? `${shown}'s` : shown;
  }
}
