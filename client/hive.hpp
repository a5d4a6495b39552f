#pragma once

/// Typed tasks, plans and workflows. This header includes only the standard library.
#include "client/app.hpp"
#include "client/declarations.hpp"
#include "client/log.hpp"
