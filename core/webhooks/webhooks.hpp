#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: where events are posted to, and how far that is. Who posts them is not its business.
namespace hive::core {

v1::Outcome apply_set_webhook(context& on, const v1::SetWebhook& command);
v1::Outcome apply_delete_webhook(context& on, const v1::DeleteWebhook& command);
v1::Outcome apply_pause_webhook(context& on, const v1::PauseWebhook& command);
/// A post that nobody took is tried again after 1 s, then twice as long each time, up to 10 min, or as late as its
/// Retry-After asks, up to 1 h. What was refused (4xx) eight times in a row is given up, so that it does not hold up
/// what comes behind it. 410 (gone), or three days without success, pauses the webhook; nothing is left out then.
v1::Outcome apply_note_post(context& on, const v1::NotePost& command);

}  // namespace hive::core
