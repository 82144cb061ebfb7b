export { type SetAside, withSetAside } from "./set-aside.ts";
export {
  addUploads,
  forgetReaders,
  forgetUpload,
  foundOf,
  loadReaders,
  type ReaderSource,
  reinstateReader,
  saveReaders,
  saveReaderTiming,
  setReaderAside,
  type StoredReaders,
} from "./stored-readers.ts";
export { type ReaderTiming, withTiming } from "./timing.ts";
export { numberedName } from "./upload-names.ts";
