/** A root-owned file that a recipe adds or replaces. */
export type RecipeFile =
  | { readonly path: string; readonly kind: 'file'; readonly content: Buffer; readonly mode: number }
  | { readonly path: string; readonly kind: 'symlink'; readonly target: string };
