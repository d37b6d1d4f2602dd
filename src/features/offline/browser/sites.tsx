// The field for the sites that stay open.
import { t } from './texts.ts';

export function SitesField({
  sites = [],
  isRequired = false,
}: {
  readonly sites?: readonly string[] | undefined;
  readonly isRequired?: boolean;
}) {
  return (
    <input
      name="sites"
      class="wide"
      aria-label={t('Only these sites')}
      title={t('Each site includes its subdomains.')}
      placeholder="wikipedia.org, wikimedia.org"
      defaultValue={sites.join(', ')}
      autocapitalize="off"
      required={isRequired}
    />
  );
}

export function typedSites(text: string): readonly string[] {
  return text.split(/[\s,;]+/).filter(Boolean);
}
