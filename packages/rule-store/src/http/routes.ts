/** What each path of M3's rule API does. */
import { HttpError, type Schema } from "@quorate/http";
import { toFields } from "@quorate/platform";
import {
  parseR2Update,
  parseRules,
  toR2Namespaces,
  toR2RuleSet,
  validateRules,
  type RuleChange,
} from "@quorate/rules";
import * as z from "zod";

import type { ChangeOptions } from "../change-options.ts";
import { InvalidRulesError } from "../errors.ts";
import type { RuleStore } from "../rule-store.ts";
import type { StoredRuleSet } from "../stored-rules.ts";
import { keepingOptions, parseRule, readRule, type M3Kind, type ReadRule } from "./rule-access.ts";

/** A request to be answered. */
export interface ApiCall {
  readonly store: RuleStore;
  /** The namespace in the path; empty if the path has none. */
  readonly namespace: string;
  /** The rule id in the path; empty if the path has none. */
  readonly ruleId: string;
  readonly options: ChangeOptions;
  readonly body: () => Promise<Uint8Array>;
  /** The body, where it is a small object in JSON. */
  readonly json: <Value>(schema: Schema<Value>) => Promise<Value>;
}

/** What is sent as JSON. A text becomes M3's `{"code": …, "message": …}`. */
export type ApiAnswer = object | string;

/** A path below the root, and what it does. */
export interface Route {
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  /** `:namespace` and `:rule` stand for one part each. */
  readonly path: string;
  /** Which list of users decides. */
  readonly access: "read" | "write";
  /** The HTTP status of a successful response. */
  readonly status: number;
  readonly answer: (call: ApiCall) => Promise<ApiAnswer>;
}

const expectedName = "expected the name of the namespace, of up to 200 characters";
const newNamespace = z.object({
  id: z.string(expectedName).max(200, expectedName).regex(/\S/, expectedName),
});

const get = { method: "GET", access: "read", status: 200 } as const;
const post = { method: "POST", access: "write", status: 201 } as const;
const remove = { method: "DELETE", access: "write", status: 200 } as const;

/** All routes. */
export const routes: readonly Route[] = [
  { ...get, path: "/namespaces", answer: listNamespaces },
  { ...post, path: "/namespaces", answer: createNamespace },
  { ...get, path: "/namespaces/:namespace", answer: getRuleSet },
  { ...remove, path: "/namespaces/:namespace", answer: deleteNamespace },
  {
    ...post,
    path: "/namespaces/:namespace/ruleset/validate",
    access: "read",
    status: 200,
    answer: validateRuleSet,
  },
  {
    ...post,
    path: "/namespaces/:namespace/ruleset/update",
    status: 200,
    answer: updateRuleSet,
  },
  ...routesOf("mapping"),
  ...routesOf("rollup"),
];

function routesOf(kind: M3Kind): readonly Route[] {
  const all = `/namespaces/:namespace/${kind}-rules`;
  const one = `${all}/:rule`;
  return [
    { ...post, path: all, answer: (call) => addRule(call, kind) },
    { ...get, path: one, answer: async (call) => (await findRule(call, kind)).newest },
    { ...post, method: "PUT", status: 200, path: one, answer: (call) => changeRule(call, kind) },
    { ...remove, path: one, answer: (call) => deleteRule(call, kind) },
    {
      ...get,
      path: `${one}/history`,
      answer: async (call) => (await findRule(call, kind)).history,
    },
  ];
}

async function listNamespaces({ store, options }: ApiCall): Promise<ApiAnswer> {
  const stored = await store.namespaces(options);
  return toR2Namespaces(stored, stored.version);
}

async function createNamespace({ store, options, json }: ApiCall): Promise<ApiAnswer> {
  const { id: name } = await json(newNamespace);
  await store.createNamespace(name, options);
  const { namespaces } = toR2Namespaces(await store.namespaces(options), 0);
  const created = Array.isArray(namespaces) ? namespaces : [];
  return created.find((each) => toFields(each)["id"] === name) ?? { id: name };
}

async function getRuleSet({ store, namespace, options }: ApiCall): Promise<ApiAnswer> {
  return toAnswer(await store.get(namespace, options));
}

async function deleteNamespace({ store, namespace, options }: ApiCall): Promise<ApiAnswer> {
  await store.deleteNamespace(namespace, options);
  return `Deleted namespace ${namespace}`;
}

async function validateRuleSet({ store, namespace, body }: ApiCall): Promise<ApiAnswer> {
  const [document] = parseRules(await body());
  if (document === undefined) throw new HttpError(400, "The body has no rules");
  checkNamespace(namespace, document.namespace);
  const problems = [...(document.omissions ?? []), ...validateRules(document, store.validation)];
  const errors = problems.filter(({ severity }) => severity === "error");
  if (errors.length > 0) throw new InvalidRulesError(namespace, errors);
  return "Ruleset is valid";
}

async function updateRuleSet({ store, namespace, options, body }: ApiCall): Promise<ApiAnswer> {
  const { changes, ruleSetVersion: version, ...update } = parseR2Update(await body());
  checkNamespace(namespace, update.namespace);
  if (changes.length === 0) throw new HttpError(400, "The update has no changes");
  return toAnswer(await store.change(namespace, keepingOptions(changes), { ...options, version }));
}

async function addRule({ store, namespace, options, body }: ApiCall, kind: M3Kind) {
  const addition = parseRule(kind, await body());
  const { ruleSet } = await store.change(namespace, () => [addition], options);
  return readRule(ruleSet, kind, ({ name }) => name === addition.rule.name)?.newest ?? {};
}

async function changeRule(call: ApiCall, kind: M3Kind): Promise<ApiAnswer> {
  const { store, namespace, ruleId, options } = call;
  const change = { ...parseRule(kind, await call.body()), op: "change", id: ruleId } as const;
  const { rule } = change;
  if (rule.id !== undefined && rule.id !== ruleId) {
    throw new HttpError(400, `The path names rule "${ruleId}", the body "${rule.id}"`);
  }
  const { ruleSet } = await store.change(namespace, keepingOptions([change]), options);
  return readRule(ruleSet, kind, ({ id }) => id === ruleId)?.newest ?? {};
}

async function deleteRule(call: ApiCall, kind: M3Kind): Promise<ApiAnswer> {
  const { store, namespace, ruleId: id, options } = call;
  const deletion: RuleChange = { kind, op: "delete", id };
  await store.change(namespace, () => [deletion], options);
  return `Deleted ${kind} rule: ${id} in namespace ${namespace}`;
}

async function findRule(call: ApiCall, kind: M3Kind): Promise<ReadRule> {
  const { ruleSet } = await call.store.get(call.namespace, call.options);
  const rule = readRule(ruleSet, kind, ({ id }) => id === call.ruleId);
  if (rule !== undefined) return rule;
  throw new HttpError(404, `There is no ${kind} rule "${call.ruleId}" in "${call.namespace}"`);
}

function toAnswer({ ruleSet, version }: StoredRuleSet): ApiAnswer {
  return toR2RuleSet(ruleSet, version);
}

function checkNamespace(path: string, body: string | undefined): void {
  if (body === undefined || body === "" || body === path) return;
  throw new HttpError(400, `The path names namespace "${path}", the body "${body}"`);
}
