export { type SetAside, withSetAside } from "./set-aside.ts";
export {
  forgetReaders,
  foundOf,
  loadReaders,
  type ReaderSource,
  reinstateReader,
  replaceUploads,
  saveReaders,
  setReaderAside,
  type StoredReaders,
} from "./stored-readers.ts";
