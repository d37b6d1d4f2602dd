// Describes JSON answers, JSON Schemas and OpenAPI 3.1 by lines: a later version has to have all lines of an earlier one.

/** Maps whose keys are names of things, and not of fields. */
const byName = /\.(machines|strangers|troubles|places|uses|jobs)$/;

/** Returns a line for each key of a value, with the type that it has: `farm user list --json [].uid number`. */
export function keyLines(value, asked, place = '') {
  if (Array.isArray(value)) return value.flatMap((item) => keyLines(item, asked, `${place}[]`));
  if (value === null) return [];
  if (typeof value !== 'object') return [`${asked} ${place} ${typeof value}`];
  return Object.entries(value).flatMap(([key, item]) =>
    keyLines(item, asked, byName.test(place) ? `${place}{}` : `${place}.${key}`),
  );
}

function resolved(document, part) {
  if (part?.$ref === undefined) return part;
  const keys = part.$ref.split('/').slice(1);
  return resolved(
    document,
    keys.reduce((at, key) => at?.[key], document),
  );
}

/**
 * Returns a line for each type and fixed value of a schema. `mark` returns the word for a field that is required or
 * not. Only a promise gets one: an answer has a field always, a question may leave it out.
 */
export function schemaLines(document, part, place, mark = () => [], above = []) {
  const schema = resolved(document, part) ?? {};
  if (above.includes(schema)) return [];
  const { type = [], properties = {}, required = [], items, additionalProperties } = schema;
  const { enum: words = 'const' in schema ? [schema.const] : [], anyOf = [], oneOf = [], allOf = [] } = schema;
  const below = (each, at) => schemaLines(document, each, at, mark, [...above, schema]);
  const field = ([key, each]) => [
    ...mark(required.includes(key)).map((word) => `${place}.${key} ${word}`),
    ...below(each, `${place}.${key}`),
  ];
  return [
    ...[type].flat().flatMap((each) => (each === 'object' || each === 'array' ? [] : [`${place} ${each}`])),
    ...words.map((word) => `${place} = ${word}`),
    ...Object.entries(properties).flatMap(field),
    ...(items === undefined ? [] : below(items, `${place}[]`)),
    ...(typeof additionalProperties === 'object' ? below(additionalProperties, `${place}{}`) : []),
    ...[...anyOf, ...oneOf, ...allOf].flatMap((each) => below(each, place)),
  ];
}

/** Returns the lines of each operation: who may ask, what a question may have, and what an answer has. */
export function apiLines(document) {
  const json = (part) => resolved(document, part)?.content?.['application/json']?.schema;
  const linesOf = ({ operationId, security = document.security, requestBody, responses }) => [
    `is ${operationId}`,
    ...(security?.some((way) => Object.keys(way).length === 0) ? ['needs no login'] : []),
    ...schemaLines(document, json(requestBody), 'question', (isRequired) => (isRequired ? [] : ['optional'])),
    ...schemaLines(document, json(responses?.[200]), 'answer', (isRequired) => (isRequired ? ['always'] : [])),
  ];
  return Object.fromEntries(
    Object.entries(document.paths).flatMap(([path, methods]) =>
      Object.entries(methods).map(([method, each]) => [`${method.toUpperCase()} ${path}`, [...new Set(linesOf(each))]]),
    ),
  );
}
