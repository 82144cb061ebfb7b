/** The settings that all simulated aggregators, their routers and their operator share. */
import { m3Keys } from "@quorate/rule-store";

export const ruleKeys = m3Keys("aggregator");
/** Begins all keys but those of the rules. */
export const prefix = "aggregator/";
export const namespace = "default";
export const windowMillis = 2_000;
export const ttlSeconds = 2;
/** The job whose series exceed their budget, and the share of that. */
export const explodingJob = "exploding";
export const budgetShare = 10;
/** The job that replaces its one series all the time, and so stays within any share. */
export const rollingJob = "rolling";
/** The keys of the rules and of the placement, for the checkers. */
export const storedKeys = {
  rules: `${ruleKeys.ruleSetPrefix}${namespace}`,
  placement: `${prefix}placement`,
};
