// The feature has no key: the nodes of every farm that has a class follow the switches.
import { defineSettings } from '../../config/feature-settings.ts';

export const settings = defineSettings({ templateValues: ({ classes }) => ({ hasClasses: classes.length > 0 }) });
