#pragma once

#include "base/thread_setting.hpp"

namespace hive::expr {

/// While an active scope lives, maps that its thread reads from JSON remember the order of their keys, and are written
/// in that order again. Plans with guarded steps pass users' data on in this way. Other plans sort the keys.
using key_order_scope = thread_setting<struct key_order_tag, false>;

}  // namespace hive::expr
