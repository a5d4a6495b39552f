#pragma once

#include "actors/context/service_context.hpp"
#include "hive/v1/command.pb.h"

namespace hive {

/// Gives the child that a command's report calls what a client's task or plan gets on its way in: validation and
/// defaults. An invalid child becomes Command.child_refusal, so that the journal keeps the failure.
void prepare_child(const service_context& context, v1::Command& command);

/// The same for the start of a message that the report delivers.
void prepare_receiver(const service_context& context, v1::Command& command);

}  // namespace hive
