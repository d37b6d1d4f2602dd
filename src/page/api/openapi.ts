// Describes the operations as a document of OpenAPI 3.1, from the shapes that check their questions.
import * as z from 'zod';
import { apiPath, type Operation } from './operation.ts';

const failure = z.object({ error: z.object({ code: z.string(), message: z.string(), hint: z.string().optional() }) });

export function openApi(operations: readonly Operation[]): object {
  const paths: Record<string, Record<string, object>> = {};
  for (const operation of operations) paths[operation.path] = { ...paths[operation.path], [operation.method.toLowerCase()]: described(operation) };
  return {
    openapi: '3.1.0',
    info: { title: 'farm', version: '1', description: 'A login needs HTTPS, or a request from the server itself. `farm page token` makes a token.' },
    servers: [{ url: apiPath }],
    security: [{ token: [] }],
    components: { securitySchemes: { token: { type: 'http', scheme: 'bearer' } }, schemas: { failure: schemaOf(failure) } },
    paths,
  };
}

function described({ method, path, summary, isOpen, question, answer }: Operation): object {
  const words = path.match(/[a-z]+/g) ?? [];
  return {
    operationId: [method.toLowerCase(), ...words.filter((word) => word !== 'name')].join('-'),
    summary,
    ...(isOpen ? { security: [{}, { token: [] }] } : {}),
    ...(path.includes('{name}') ? { parameters: [{ name: 'name', in: 'path', required: true, schema: { type: 'string' } }] } : {}),
    ...(question === undefined ? {} : { requestBody: { required: true, content: json(schemaOf(question)) } }),
    responses: {
      200: { description: 'Done', content: answer === 'events' ? { 'text/event-stream': {} } : json(schemaOf(answer)) },
      default: { description: 'Not done', content: json({ $ref: '#/components/schemas/failure' }) },
    },
  };
}

function json(schema: object): object {
  return { 'application/json': { schema } };
}

/** Answers are described as inputs too, which leaves room for the fields of later versions. */
function schemaOf(shape: z.ZodType): object {
  const { $schema: _, ...schema } = z.toJSONSchema(shape, { io: 'input' });
  return schema;
}
