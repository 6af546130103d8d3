#include "node/write/mqtt/mqtt_retry.h"

#include "storage/base/backoff.h"

/* The other client may be the next leader. Leave this node the time to learn that. */
enum { TAKEN_OVER_PAUSE_MS = 1000 };

void mqtt_retry_init(struct mqtt_retry *retry, uint64_t now_ms)
{
    *retry = (struct mqtt_retry){.version = MQTT_V5,
                                 .next_ms = now_ms,
                                 .pause_ms = MQTT_RETRY_PAUSE_MS_MIN,
                                 .heard_ms = now_ms};
}

bool mqtt_retry_after(struct mqtt_retry *retry, enum mqtt_retry_end end, uint64_t now_ms)
{
    bool was_accepted = end == MQTT_RETRY_LOST || end == MQTT_RETRY_TAKEN_OVER;

    if (end == MQTT_RETRY_NO_CONNACK && retry->version == MQTT_V5) {
        retry->version = MQTT_V311;
        retry->next_ms = now_ms;
        return false;
    }
    /* Attempts take turns among the addresses of a name, and not all of them may have a broker. */
    if (end != MQTT_RETRY_UNREACHED)
        retry->version = MQTT_V5;
    if (was_accepted && now_ms >= retry->accepted_ms + MQTT_RETRY_STABLE_MS)
        retry->pause_ms = MQTT_RETRY_PAUSE_MS_MIN;
    if (!was_accepted || now_ms >= retry->accepted_ms + MQTT_RETRY_STABLE_MS)
        retry->closes = 0;
    if (end == MQTT_RETRY_TAKEN_OVER && retry->pause_ms < TAKEN_OVER_PAUSE_MS)
        retry->pause_ms = TAKEN_OVER_PAUSE_MS;
    retry->next_ms = now_ms + retry->pause_ms;
    retry->pause_ms =
        (uint32_t)backoff_next(retry->pause_ms, MQTT_RETRY_PAUSE_MS_MIN, MQTT_RETRY_PAUSE_MS_MAX);
    return true;
}

bool mqtt_retry_is_contested(const struct mqtt_retry *retry, uint64_t now_ms)
{
    return retry->closes >= MQTT_RETRY_CLOSES_MIN &&
           now_ms < retry->accepted_ms + MQTT_RETRY_STABLE_MS;
}

bool mqtt_retry_gives_up(const struct mqtt_retry *retry, uint64_t left_ms, uint64_t now_ms)
{
    return now_ms >= retry->heard_ms + MQTT_RETRY_ABSENT_MS &&
           (left_ms == 0 || now_ms >= left_ms + MQTT_RETRY_STAY_MS);
}

bool mqtt_retry_may_request(struct mqtt_retry_rebirth *rebirth, uint64_t now_ms)
{
    if (now_ms < rebirth->resume_ms)
        return false;
    if (rebirth->first_ms == 0)
        rebirth->first_ms = now_ms;
    return true;
}

bool mqtt_retry_pauses_requests(struct mqtt_retry_rebirth *rebirth, bool is_own, uint64_t now_ms)
{
    uint64_t first_ms = rebirth->first_ms;

    rebirth->first_ms = 0;
    if (first_ms == 0)
        return false;
    if (now_ms >= first_ms + MQTT_RETRY_SUSPECT_MS) {
        *rebirth = (struct mqtt_retry_rebirth){0};
        return false;
    }
    if (is_own)
        return false;
    if (!rebirth->was_suspect) {
        rebirth->was_suspect = true;
        return false;
    }
    rebirth->pause_ms =
        rebirth->pause_ms == 0 ? MQTT_RETRY_REBIRTH_PAUSE_MS_MIN : rebirth->pause_ms * 4;
    if (rebirth->pause_ms > MQTT_RETRY_REBIRTH_PAUSE_MS_MAX)
        rebirth->pause_ms = MQTT_RETRY_REBIRTH_PAUSE_MS_MAX;
    rebirth->resume_ms = now_ms + rebirth->pause_ms;
    return true;
}
