// Progress callback for image builds.

/** Called when a step starts and as it advances. `fraction` is 0 to 1, if known. */
export type OnProgress = (step: string, detail?: string, fraction?: number) => void;
