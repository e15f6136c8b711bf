import * as z from 'zod';
import { isJson, type Payload, type Route, route } from '../http/route.ts';

const error = z.object({ errors: z.array(z.string()), code: z.string(), hint: z.string().optional() });

/** Returns the routes, and one more that describes them all. */
export function withOpenApi(routes: readonly Route[], version: string): Route[] {
  let document: Record<string, unknown> | undefined;
  const all: Route[] = [
    ...routes,
    route({
      method: 'get',
      path: '/openapi.json',
      summary: 'Get the OpenAPI document of this API',
      group: 'Status',
      role: 'read',
      answer: z.record(z.string(), z.unknown()),
      handle: () => {
        document ??= describeApi(all, version);
        return document;
      },
    }),
  ];
  return all;
}

function describeApi(routes: readonly Route[], version: string): Record<string, unknown> {
  const paths: Record<string, object> = {};
  for (const one of routes) {
    const path = `/admin${one.path.replace(/[:*](\w+)/g, '{$1}')}`;
    paths[path] = { ...paths[path], [one.method]: describeRoute(one) };
  }
  return {
    openapi: '3.1.0',
    info: { title: 'Larder admin API', version },
    paths,
    components: {
      securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
      responses: { error: { description: 'What went wrong', content: describeContent(error) } },
    },
  };
}

function describeRoute(described: Route): object {
  const { path, summary, group, isDeprecated, role, query, body, answer, status = 200 } = described;
  const names = Array.from(path.matchAll(/[:*](\w+)/g), ([, name]) => name);
  const { properties = {}, required = [] } = toJsonSchema(query ?? z.object({}));
  return {
    summary,
    tags: group && [group],
    deprecated: isDeprecated,
    security: [{ token: [role] }],
    parameters: [
      ...names.map((name) => ({ name, in: 'path', required: true, schema: { type: 'string' } })),
      ...Object.entries(properties).map(([name, schema]) => ({
        name,
        in: 'query',
        required: required.includes(name),
        schema,
      })),
    ],
    requestBody: body && {
      required: !isJson(body) || !body.safeParse(undefined).success,
      content: describeContent(body),
    },
    responses: {
      [status]: { description: 'Success', content: describeContent(answer) },
      default: { $ref: '#/components/responses/error' },
    },
  };
}

function describeContent(content: Payload): object {
  return isJson(content) ? { 'application/json': { schema: toJsonSchema(content) } } : { [content]: {} };
}

function toJsonSchema(schema: z.ZodType): z.core.JSONSchema.BaseSchema {
  const { $schema: _, ...described } = z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' });
  return described;
}
