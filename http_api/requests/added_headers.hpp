#pragma once

#include <vector>

#include "wire/http/exchange.hpp"

namespace hive::gateway {

/// The same exchange, with these headers in whatever response it gets, also in a refusal.
http::exchange_ptr with_headers(http::exchange_ptr exchange, std::vector<http::header> headers);

}  // namespace hive::gateway
