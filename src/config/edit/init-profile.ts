// Chooses the settings of a new farm's profile, in which a classroom differs from any other farm.
import { isMadeFrom } from '../../image/recipe.ts';

export interface ProfileDefaults {
  /** The settings and their comments, indented for a profile of farm.yaml. */
  readonly lines: string;
  /** The messages in which `farm init` explains them. */
  readonly proposals: readonly string[];
}

const openmosixLine = (adopt: string): string => `    openmosix: { adopt: ${adopt}, people_first: true }\n`;

const general: ProfileDefaults = {
  lines: `\
    # With adopt: off, only programs that are started with mosrun move to idle PCs. With adopt: users, all busy ones do,
    # and \`time\` and \`ps\` then miss what they use there (farm docs jobs/adoption).
    # Migrated programs leave a PC when a local user becomes active.
${openmosixLine('off')}`,
  proposals: [],
};

/** A classroom's PCs are meant to be alike. */
const classroom: ProfileDefaults = {
  lines: `\
    # Each boot starts from a clean image, and deletes what was changed on the PC. Users' homes are kept, as they are shared.
    # Remove both of these lines if you set up single PCs by hand (farm docs images/private-trees#nodes-that-forget).
    forget: true
    root: stream   # the PCs get their programs from each other (farm docs nodes/booting#a-streamed-root)
    # A screen locks after this time without input, and the next pupil can then end the session.
    lock_after: 10m
    # After the room's \`hours\`, a desktop gets a warning, and is logged out after this time without input.
    log_out_after: 30m
    # A boot shows the PC's name and its progress, and its messages only after a failure.
    kernel_args: [quiet]
${general.lines}`,
  proposals: [
    "forget true: each boot undoes what was changed on a PC, but keeps users' homes; to set up single PCs by hand, remove that line and `root: stream` from farm.yaml",
  ],
};

/** A farm is a classroom if its image is `classroom`, or a recipe in `directory` that is made from that. */
export function profileDefaults(directory: string, image: string): ProfileDefaults {
  return isMadeFrom(directory, image, 'classroom') ? classroom : general;
}

/** Lets busy programs migrate, in the text of a new farm.yaml, unless that line has been edited. */
export function withMigration(text: string): string {
  return text.replace(openmosixLine('off'), openmosixLine('users'));
}
