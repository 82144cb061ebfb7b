export {
  forgetReaders,
  foundOf,
  loadReaders,
  type ReaderSource,
  saveReaders,
  type StoredReaders,
} from "./stored-readers.ts";
