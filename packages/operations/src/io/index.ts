export { readBytes, reasonOf } from "./files.ts";
export {
  type HttpRequest,
  openRequest,
  readBody,
  request,
  type ResponseHead,
} from "./http-request.ts";
export { listenOn } from "./listen.ts";
export {
  OperationError,
  type OperationErrorCode,
  type OperationRemedy,
} from "./operation-error.ts";
export { withTimeLimit } from "@quorate/http/client";
export { failureReason, type RequestOptions, requestPath } from "./remote-calls.ts";
