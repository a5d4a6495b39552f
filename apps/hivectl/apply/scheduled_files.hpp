#pragma once

#include "apps/hivectl/apply/wanted_state.hpp"
#include "apps/hivectl/files/local_files.hpp"
#include "client/client.hpp"

namespace hive::hivectl {

/// Replaces the paths in the `params` of schedules by files and sample sheets, as --params-file does.
result<void> resolve_scheduled_files(client& connection, wanted_state& state, local_files& files);

}  // namespace hive::hivectl
