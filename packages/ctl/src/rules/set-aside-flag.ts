import { texts } from "@quorate/program";

/** Sets readers aside for one run. It takes the names that `rules readers set-aside` takes. */
export const setAsideFlag = {
  "set-aside": texts({
    placeholder: "READER",
    help: "do not count this dashboard, file, rule or query, named as in the report; can be repeated",
  }),
};
