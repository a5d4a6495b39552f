#pragma once

#include <string>

#include "hive/v1/limit.pb.h"
#include "hive/v1/schedule.pb.h"
#include "hive/v1/webhook.pb.h"
#include "plan_files/yaml/yaml_reader.hpp"

/// Each reads one entry of a file of `hivectl apply`, and checks it as far as that needs no node. They throw
/// plan_files::refusal. The keys are named like the options of the matching command.
namespace hive::hivectl {

v1::Queue read_queue_entry(const std::string& name, const plan_files::field& where);
v1::Limit read_limit_entry(const std::string& name, const plan_files::field& where);
v1::ScheduleSpec read_schedule_entry(const std::string& name, const plan_files::field& where);
v1::Webhook read_webhook_entry(const std::string& name, const plan_files::field& where);

}  // namespace hive::hivectl
