#pragma once

#include <string_view>

#include "base/result.hpp"

namespace hive::core {

/// invalid_argument in the field "webhook.url" for a URL that a webhook cannot have.
result<void> check_webhook_url(std::string_view url);

}  // namespace hive::core
