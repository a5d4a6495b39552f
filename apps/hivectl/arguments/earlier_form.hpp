#pragma once

#include <string>

#include "base/packed_plan.hpp"
#include "hive/v1/task.pb.h"

// hivectl 1.0.0 respelled numbers, sorted keys and kept blank lines. An idempotency key is stored with a hash of the
// request, so a command that is repeated after an upgrade is recognized only in that form. Send it only after
// already_exists.
namespace hive::hivectl {

/// Rewrites the items of a task. False if that changes nothing. `lines_path` is the file of --each-line, if any.
bool to_earlier_form(v1::TaskSpec& spec, const std::string& lines_path = {});

packed_plan in_earlier_form(const packed_plan& plan);

}  // namespace hive::hivectl
