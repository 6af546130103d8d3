#include "client/postgresql/replay.h"

#include <utils/tuplestore.h>

struct replay {
    MemoryContext memory;
    Tuplestorestate *tuples;
    TupleTableSlot *slot;
};

struct replay *replay_new(ScanState *scan)
{
    MemoryContext outer = MemoryContextSwitchTo(scan->ps.state->es_query_cxt);
    struct replay *replay = palloc(sizeof *replay);

    replay->memory = CurrentMemoryContext;
    replay->tuples = tuplestore_begin_heap(false, false, work_mem);
    replay->slot = ExecInitExtraTupleSlot(
        scan->ps.state, scan->ss_ScanTupleSlot->tts_tupleDescriptor, &TTSOpsMinimalTuple);
    MemoryContextSwitchTo(outer);
    return replay;
}

void replay_free(struct replay *replay)
{
    ExecClearTuple(replay->slot);
    tuplestore_end(replay->tuples);
    pfree(replay);
}

/* The slot frees a tuple from the file, so that must not be in the memory of the current row. */
TupleTableSlot *replay_next(struct replay *replay)
{
    MemoryContext outer = MemoryContextSwitchTo(replay->memory);
    bool has_tuple = !tuplestore_ateof(replay->tuples) &&
                     tuplestore_gettupleslot(replay->tuples, true, false, replay->slot);

    MemoryContextSwitchTo(outer);
    return has_tuple ? replay->slot : NULL;
}

void replay_keep(struct replay *replay, TupleTableSlot *slot)
{
    tuplestore_puttupleslot(replay->tuples, slot);
}

void replay_rewind(struct replay *replay)
{
    tuplestore_rescan(replay->tuples);
}

void replay_clear(struct replay *replay)
{
    ExecClearTuple(replay->slot);
    tuplestore_clear(replay->tuples);
}
