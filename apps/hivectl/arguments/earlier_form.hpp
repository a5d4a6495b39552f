#pragma once

#include "base/packed_plan.hpp"
#include "hive/v1/task.pb.h"

// hivectl 1.0.0 respelled numbers and sorted keys before it sent JSON. An idempotency key is stored with a hash of the
// request, so a command that is repeated after an upgrade is recognized only in that form. Send it only after
// already_exists.
namespace hive::hivectl {

/// Rewrites the items of a task. False if that changes nothing.
bool to_earlier_form(v1::TaskSpec& spec);

packed_plan in_earlier_form(const packed_plan& plan);

}  // namespace hive::hivectl
