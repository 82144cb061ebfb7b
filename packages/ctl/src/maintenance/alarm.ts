import {
  type AlarmMember,
  AlarmRequestAlarmAction,
  type AlarmResponse,
  AlarmType,
} from "@quorate/api";
import { confirm } from "../program/confirm.ts";
import type { Context } from "../program/context.ts";
import { printResult, wireForm } from "../program/etcdctl-output.ts";

/** Lists the alarms. */
export async function list(context: Context): Promise<void> {
  const { maintenance } = await context.client();
  await print(context, await maintenance.alarm({ action: AlarmRequestAlarmAction.GET }));
}

/** Disarms all alarms. */
export async function disarm(context: Context, flags: { readonly yes: boolean }): Promise<void> {
  const { maintenance } = await context.client();
  const { header, alarms } = await maintenance.alarm({ action: AlarmRequestAlarmAction.GET });
  if (alarms.some(({ alarm }) => alarm === AlarmType.CORRUPT)) {
    await confirm(context, flags, {
      describe: () =>
        "CORRUPT says that the data of a member differ. End it only once that member is removed.",
    });
  }
  const ended: AlarmMember[] = [];
  for (const alarm of alarms) {
    ended.push(
      ...(await maintenance.alarm({ action: AlarmRequestAlarmAction.DEACTIVATE, ...alarm })).alarms,
    );
  }
  await print(context, { header, alarms: ended });
}

/** The name of an alarm's type, such as `NOSPACE`. */
export function alarmName({ alarm }: AlarmMember): string {
  return Object.entries(AlarmType).find(([, type]) => type === alarm)?.[0] ?? String(alarm);
}

function print({ output }: Context, response: AlarmResponse): Promise<void> {
  const lines = response.alarms.map((each) => `memberID:${each.memberId} alarm:${alarmName(each)}`);
  return printResult(output, wireForm("AlarmResponse", response), lines);
}
