/** @deprecated Import these from `@quorate/samples`. */
export {
  answerFailure,
  answerTaken,
  type HttpAnswer,
  httpInput,
  inputProtocol,
  maxInputBytes,
  type HttpRequest,
  readHttpBody,
  readInput,
  decodeLabels,
  type SeriesKey,
} from "@quorate/samples";
