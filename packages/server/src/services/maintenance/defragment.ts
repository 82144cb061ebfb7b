import type { ServiceContext } from "../service-context.ts";

/** Shrinks this member's database file, and logs how that ends. @throws the backend's errors */
export async function defragmentMember({ member, logger }: ServiceContext): Promise<void> {
  const { store } = member.state;
  logger.info("starting defragment", { sizeBytes: store.backend.sizeBytes });
  try {
    // `compact --physical` waits for one member only. Here the versions may still take up space.
    await store.compactionFinished();
    await store.backend.defragment();
  } catch (error) {
    logger.warn("defragment failed", { error: String(error) });
    throw error;
  }
  logger.info("finished defragment", { sizeBytes: store.backend.sizeBytes });
}
