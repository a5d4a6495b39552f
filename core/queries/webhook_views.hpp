#pragma once

#include <string>

#include "core/tables/table.hpp"
#include "hive/v1/api.pb.h"
#include "hive/v1/webhook.pb.h"

/// What users are shown of webhooks, besides their stored records.
namespace hive::core {

/// "active", "failing" or "paused".
std::string webhook_state(const v1::Webhook& webhook);

/// Keeps the scheme, host and port of its URL. Chat services, among others, put a secret into the path.
void mask_url(v1::Webhook& webhook);

/// Adds a summary of every webhook.
void add_webhooks(const table_reader& tables, v1::StatusResponse& status);

/// Warns of each of the first 32 names in the filter that matches no built-in event but resembles one. Clients may
/// publish events under any name, so such a name cannot be refused.
void add_filter_warnings(v1::Webhook& webhook);

}  // namespace hive::core
