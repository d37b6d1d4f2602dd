// Names the fields that follow from keys of farm.yaml: `http_port` becomes `httpPort`.

export type FieldName<Key> = Key extends `${infer Head}_${infer Rest}`
  ? `${Head}${Capitalize<FieldName<Rest>>}`
  : Key & string;

export function fieldName<Key extends string>(key: Key): FieldName<Key> {
  return key.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase()) as FieldName<Key>;
}
